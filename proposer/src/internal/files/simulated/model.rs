//! What a disk keeps when the power fails.
//!
//! 1. The flush of a file makes its content and its length durable, but not its name.
//! 2. The flush of a directory makes its entries durable, but neither their content nor the directory's own name.
//! 3. Each other change is kept or lost on its own: the write of a sector, a new length, a creation, a rename, a removal.
//! 4. A sector has 512 bytes, and is written whole. Where a file has grown and the write is lost, it has zeros.
//! 5. A rename is atomic. Between two directories, the flush of either one makes it durable.
//! 6. The changes of one name keep their order.
//!
//! The model finds the changes by comparing two trees. So it misses a state that has come and gone between two flushes.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::sync::Arc;

use crate::internal::files::basics::SECTOR;
use crate::testing::Random;

/// Identifies a file or a directory, whatever its name is.
pub(super) type Inode = usize;
pub(super) const ROOT: Inode = 0;
/// A directory, and a name in it.
type Name = (Inode, OsString);

#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Tree {
    pub(super) names: BTreeMap<Name, Inode>,
    /// Directories have no entry here. A file may have lost its name.
    pub(super) files: BTreeMap<Inode, Arc<Vec<u8>>>,
}

#[derive(Clone)]
enum Change {
    /// What each name leads to, before and after.
    Names(Vec<(Name, [Option<Inode>; 2])>),
    Length(Inode, usize),
    /// The offset of a sector, and the whole content of its file after the write.
    Sector(Inode, usize, Arc<Vec<u8>>),
}

#[derive(Clone, Default)]
pub(super) struct Model {
    /// What a program sees.
    pub(super) cached: Tree,
    durable: Tree,
    /// Leads from `durable` to `cached`.
    unflushed: Vec<Change>,
}

impl Model {
    /// Records the changes that have led to `now`.
    pub(super) fn observe(&mut self, now: Tree) {
        self.observe_names(now.names);
        for (file, new) in now.files {
            self.durable.files.entry(file).or_default();
            let old = self.cached.files.entry(file).or_default();
            if *old == new {
                continue;
            }
            if old.len() != new.len() {
                self.unflushed.push(Change::Length(file, new.len()));
            }
            resize(Arc::make_mut(old), new.len());
            for (number, (before, after)) in old.chunks(SECTOR).zip(new.chunks(SECTOR)).enumerate()
            {
                if before != after {
                    self.unflushed
                        .push(Change::Sector(file, number * SECTOR, Arc::clone(&new)));
                }
            }
            *old = new;
        }
    }

    fn observe_names(&mut self, new: BTreeMap<Name, Inode>) {
        let old = &self.cached.names;
        let all: BTreeSet<_> = old.keys().chain(new.keys()).collect();
        let targets = all.into_iter().map(|name| {
            (
                name.clone(),
                [old, &new].map(|names| names.get(name).copied()),
            )
        });
        let mut changed: Vec<_> = targets
            .filter(|(_, [before, after])| before != after)
            .collect();
        while let Some(first) = changed.pop() {
            // The names that share an inode belong to one rename.
            let (mut inodes, mut names) = (first.1.to_vec(), vec![first]);
            while let Some(inode) = inodes.pop() {
                for other in changed.extract_if(.., |(_, targets)| {
                    inode.is_some() && targets.contains(&inode)
                }) {
                    inodes.extend(other.1);
                    names.push(other);
                }
            }
            self.unflushed.push(Change::Names(names));
        }
        self.cached.names = new;
    }

    /// Flushes a file or a directory. Returns whether that has made anything durable.
    pub(super) fn flush(&mut self, inode: Inode) -> bool {
        let (mut flushed, mut later_names) = (Vec::new(), BTreeSet::new());
        for at in (0..self.unflushed.len()).rev() {
            match &self.unflushed[at] {
                Change::Length(file, _) | Change::Sector(file, ..) if *file == inode => {}
                Change::Names(names)
                    if names
                        .iter()
                        .any(|(name, _)| name.0 == inode || later_names.contains(name)) =>
                {
                    later_names.extend(names.iter().map(|(name, _)| name.clone()));
                }
                _ => continue,
            }
            flushed.push(self.unflushed.remove(at));
        }
        for change in flushed.iter().rev() {
            self.durable.apply(change);
        }
        !flushed.is_empty()
    }

    /// Whether an inode has a name, or a power loss can give it one.
    pub(super) fn may_have_name(&self, inode: Inode) -> bool {
        let names_it = |change: &Change| matches!(change, Change::Names(names) if names.iter().any(|(_, [_, new])| *new == Some(inode)));
        inode == ROOT
            || self.durable.names.values().any(|it| *it == inode)
            || self.unflushed.iter().any(names_it)
    }

    /// Returns one of the disks that a power loss can leave.
    pub(super) fn after_power_loss(&self, random: &mut Random) -> Self {
        // Faults hide at the extremes, such as all names without any content.
        let [names, lengths, sectors] = [(); 3].map(|()| [0, 0, 4, 4, 7, 8][random.below(6)]);
        let mut tree = self.durable.clone();
        for change in &self.unflushed {
            let eighths_kept = match change {
                Change::Names(_) => names,
                Change::Length(..) => lengths,
                Change::Sector(..) => sectors,
            };
            if random.below(8) < eighths_kept {
                tree.apply(change);
            }
        }
        Self {
            cached: tree.clone(),
            durable: tree,
            unflushed: Vec::new(),
        }
    }
}

impl Tree {
    fn apply(&mut self, change: &Change) {
        match change {
            // An earlier change of such a name is lost.
            Change::Names(names)
                if names
                    .iter()
                    .any(|(name, [old, _])| self.names.get(name) != old.as_ref()) => {}
            Change::Names(names) => {
                for (name, [_, new]) in names {
                    self.names.remove(name);
                    self.names.extend(new.map(|new| (name.clone(), new)));
                }
            }
            Change::Length(file, len) => resize(self.content(*file), *len),
            Change::Sector(file, at, new) => {
                let (content, end) = (self.content(*file), new.len().min(at + SECTOR));
                resize(content, content.len().max(end));
                content[*at..end].copy_from_slice(&new[*at..end]);
            }
        }
    }

    fn content(&mut self, file: Inode) -> &mut Vec<u8> {
        Arc::make_mut(self.files.entry(file).or_default())
    }
}

/// Like `Vec::resize`, which writes single bytes in an unoptimized build.
fn resize(content: &mut Vec<u8>, len: usize) {
    content.truncate(len);
    content.append(&mut vec![0; len - content.len()]);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each character of a content stands for a sector.
    fn observe(model: &mut Model, files: &[(&str, Inode, &str)]) {
        let mut tree = Tree::default();
        for (name, inode, content) in files {
            tree.names.insert((ROOT, name.into()), *inode);
            tree.content(*inode)
                .extend(content.bytes().flat_map(|byte| [byte; SECTOR]));
        }
        model.observe(tree);
    }

    fn outcomes(model: &Model) -> Vec<String> {
        let outcome = |seed| {
            let Tree { names, files } = model.after_power_loss(&mut Random::new(seed)).cached;
            let content = |inode| {
                files[inode]
                    .chunks(SECTOR)
                    .map(|sector| char::from(sector[0].max(b'0')))
                    .collect::<String>()
            };
            names
                .iter()
                .map(|((_, name), inode)| format!("{}={}", name.display(), content(inode)))
                .collect::<Vec<_>>()
                .join(" ")
        };
        (0..500)
            .map(outcome)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect()
    }

    #[test]
    fn a_power_loss_leaves_exactly_what_the_rules_allow() {
        let model = &mut Model::default();
        observe(model, &[("a", 1, "xy")]);
        assert_eq!(
            outcomes(model),
            ["", "a=", "a=00", "a=0y", "a=x", "a=x0", "a=xy"]
        );
        model.flush(1);
        assert_eq!(outcomes(model), ["", "a=xy"]);
        model.flush(ROOT);
        observe(model, &[("b", 1, "x")]);
        assert_eq!(outcomes(model), ["a=x", "a=xy", "b=x", "b=xy"]);
        model.flush(1);
        observe(model, &[("a", 2, ""), ("b", 1, "x")]);
        assert_eq!(outcomes(model), ["a= b=x", "a=x", "b=x"]);
    }
}
