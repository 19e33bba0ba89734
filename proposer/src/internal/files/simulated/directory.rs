//! The real directory in which a program sees the cached tree of a simulated disk.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::model::{Inode, ROOT, Tree};

pub(super) struct Directory {
    path: PathBuf,
    /// By the numbers of their real inodes. The system does not reuse the number of an open file.
    open: BTreeMap<u64, OpenFile>,
}

struct OpenFile {
    inode: Inode,
    file: File,
    /// The reserve counts as empty, because it is large and nothing reads it.
    is_reserve: bool,
}

impl Directory {
    /// Writes a tree into an empty directory.
    pub(super) fn create(path: &Path, tree: &Tree) -> io::Result<Self> {
        let mut directory = Self {
            path: path.to_owned(),
            open: BTreeMap::new(),
        };
        let mut left = vec![(ROOT, path.to_owned())];
        while let Some((inode, path)) = left.pop() {
            if let Some(content) = tree.files.get(&inode) {
                fs::write(&path, &**content)?;
            } else {
                fs::create_dir_all(&path)?;
                let entries = tree.names.iter().filter(|((dir, _), _)| *dir == inode);
                left.extend(entries.map(|((_, name), entry)| (*entry, path.join(name))));
            }
            directory.hold(&path, inode)?;
        }
        Ok(directory)
    }

    /// Returns the current tree. Other threads may be changing it, so this reads until two results agree.
    pub(super) fn read(&mut self) -> Tree {
        let mut last = None;
        loop {
            match self.read_once() {
                Ok(tree) if last.as_ref() == Some(&tree) => return tree,
                Ok(tree) => last = Some(tree),
                Err(error)
                    if matches!(
                        error.kind(),
                        io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof
                    ) => {}
                Err(error) => panic!("cannot read {}: {error}", self.path.display()),
            }
        }
    }

    fn read_once(&mut self) -> io::Result<Tree> {
        static NEXT: AtomicUsize = AtomicUsize::new(ROOT + 1);
        let (mut tree, mut left) = (Tree::default(), vec![(ROOT, self.path.clone())]);
        while let Some((dir, path)) = left.pop() {
            for entry in path.read_dir()? {
                let entry = entry?;
                let found = entry.metadata()?;
                let inode = match self.open.get(&found.ino()) {
                    Some(known) => known.inode,
                    None => self.hold(&entry.path(), NEXT.fetch_add(1, Ordering::Relaxed))?,
                };
                tree.names.insert((dir, entry.file_name()), inode);
                if found.is_dir() {
                    left.push((inode, entry.path()));
                }
            }
        }
        for OpenFile {
            inode,
            file,
            is_reserve,
        } in self.open.values()
        {
            let found = file.metadata()?;
            if found.is_file() {
                // Unlike a read, this waits for a write in progress. So two reads cannot both see the same half of a sector.
                file.set_permissions(found.permissions())?;
                let len = if *is_reserve { 0 } else { found.len() };
                let mut content = vec![0; usize::try_from(len).map_err(io::Error::other)?];
                file.read_exact_at(&mut content, 0)?;
                tree.files.insert(*inode, Arc::new(content));
            }
        }
        Ok(tree)
    }

    /// Keeps a file open, and returns its inode. That is the given one unless the file is known already.
    fn hold(&mut self, path: &Path, inode: Inode) -> io::Result<Inode> {
        let (file, is_reserve) = (File::open(path)?, path.ends_with("reserve"));
        Ok(self
            .open
            .entry(file.metadata()?.ino())
            .or_insert(OpenFile {
                inode,
                file,
                is_reserve,
            })
            .inode)
    }

    pub(super) fn inode_of(&self, file: &File) -> Option<Inode> {
        Some(self.open.get(&file.metadata().ok()?.ino())?.inode)
    }

    /// Closes the files that are not needed, and no longer reads them.
    pub(super) fn retain(&mut self, is_needed: impl Fn(Inode) -> bool) {
        self.open.retain(|_, open| is_needed(open.inode));
    }
}
