//! What a deletion takes with it, and in which order. It only reads, and it does not know rules or sizes.

use std::collections::HashMap;

use crate::schema::links::{Edge, Links};
use crate::schema::row::{Group, Row};
use crate::schema::tables::Tables;

/// Some roots, and all objects that refer to them through any number of references with `cascade`.
pub(crate) struct Cascade {
    /// The roots come first.
    rows: Vec<Row>,
    /// For each row, the positions of the rows that refer to it, and whether that reference cascades.
    referrers: Vec<Vec<(usize, bool)>>,
    /// A reference that adds an object to the roots.
    pub(crate) first: Option<Edge>,
    /// A reference from an object outside, which prevents the deletion.
    pub(crate) hold: Option<Edge>,
}

impl Cascade {
    /// Reads each reference to an object of the cascade at most once.
    pub(crate) fn of(links: &Links, tables: &Tables, mut rows: Vec<Row>) -> Self {
        let mut positions: HashMap<_, _> = rows.iter().copied().zip(0..).collect();
        let (mut referrers, mut first, mut hold) = (Vec::new(), None, None);
        while let Some(&target) = rows.get(referrers.len()) {
            let mut found = Vec::new();
            for link in links.to(target).filter(|link| link.cascades()) {
                link.visit_referrers(tables, target, |row| {
                    let position = positions.entry(row).or_insert_with(|| {
                        first.get_or_insert_with(|| Edge::new(link, row, target));
                        rows.push(row);
                        rows.len() - 1
                    });
                    found.push((*position, true));
                    true
                });
            }
            referrers.push(found);
        }
        for (&target, found) in rows.iter().zip(&mut referrers) {
            for link in links.to(target).filter(|link| !link.cascades()) {
                link.visit_referrers(tables, target, |row| {
                    let Some(position) = positions.get(&row) else {
                        hold.get_or_insert_with(|| Edge::new(link, row, target));
                        return false;
                    };
                    found.push((*position, false));
                    true
                });
            }
        }
        Self {
            rows,
            referrers,
            first,
            hold,
        }
    }

    /// Returns the objects in groups. No object refers to one of an earlier group, and a single root is the last object.
    ///
    /// The groups are the strongly connected components, by Pearce's variant of Tarjan's algorithm. It needs no recursion.
    pub(crate) fn groups(&self) -> Vec<Group> {
        const UNSEEN: usize = 0;
        const GROUPED: usize = usize::MAX;
        // Rows are numbered as the search enters them. This is the least number that each row reaches among the rows without a group.
        let mut least = vec![UNSEEN; self.rows.len()];
        let (mut groups, mut path, mut left, mut entered) = (Vec::new(), Vec::new(), Vec::new(), 0);
        for root in 0..self.rows.len() {
            let mut next = Some(root).filter(|root| least[*root] == UNSEEN);
            loop {
                if let Some(row) = next.take() {
                    entered += 1;
                    least[row] = entered;
                    path.push((row, entered, &self.referrers[row][..]));
                }
                let Some((row, number, referrers)) = path.last_mut() else {
                    break;
                };
                match referrers.split_last() {
                    Some(((referrer, _), _)) if least[*referrer] == UNSEEN => {
                        next = Some(*referrer);
                    }
                    Some(((referrer, _), rest)) => {
                        least[*row] = least[*row].min(least[*referrer]);
                        *referrers = rest;
                    }
                    None => {
                        left.push(*row);
                        if least[*row] == *number {
                            let other = left.iter().rposition(|row| least[*row] < *number);
                            let group = left.drain(other.map_or(0, |at| at + 1)..);
                            let group = group.inspect(|row| least[*row] = GROUPED);
                            groups.push(group.map(|row| self.rows[row]).collect());
                        }
                        path.pop();
                    }
                }
            }
        }
        groups
    }

    /// Puts objects of the cascade into the order of their groups. Those of one group keep their order.
    pub(crate) fn sort(&self, rows: &mut [Row]) {
        let mut places = HashMap::new();
        for (place, group) in self.groups().into_iter().enumerate() {
            places.extend(group.into_iter().map(|row| (row, place)));
        }
        rows.sort_by_key(|row| places[row]);
    }

    /// Returns for each object the others whose deletion cascades to it directly.
    pub(crate) fn owners(&self) -> HashMap<Row, Vec<Row>> {
        let mut owners = HashMap::<_, Vec<_>>::new();
        for (target, referrers) in self.rows.iter().zip(&self.referrers) {
            for (referrer, _) in referrers.iter().filter(|(_, cascades)| *cascades) {
                owners
                    .entry(self.rows[*referrer])
                    .or_default()
                    .push(*target);
            }
        }
        owners
    }
}
