//! Reads everything that is intact in the files of a log, and lists the damage in between. Changes nothing.

use std::fmt::Display;
use std::path::Path;

use crate::disk::mode::Tampered;
use crate::disk::scan::{Found, Item, LogFile, Scan};
use crate::disk::vault::Vault;
use proposer::{StartError, Version};

/// Passes each intact head and record to `visit`, in order, until that returns false.
///
/// Returns a line for each file that is damaged or missing.
pub(crate) fn survey(
    vault: &Vault,
    files: &[LogFile],
    mut visit: impl FnMut(&LogFile, Item) -> Result<bool, StartError>,
) -> Result<Vec<String>, StartError> {
    let mut findings = Vec::new();
    for (index, file) in files.iter().enumerate() {
        let is_last = index + 1 == files.len();
        let mut scan = Scan::open(vault, &file.path, Version::ZERO)?;
        let mut first = None;
        while let Some(found) = scan.next() {
            let (offset, what) = match found {
                Ok(Found { offset, what }) => match what {
                    Item::End { .. } if is_last => break,
                    Item::End { .. } => (offset, format!("it ends early, at offset {offset}")),
                    intact => {
                        if visit(file, intact)? {
                            continue;
                        }
                        return Ok(findings);
                    }
                },
                Err(StartError::Damaged { offset, what, .. }) => {
                    (offset, format!("damaged at offset {offset}: {what}"))
                }
                Err(StartError::Tampered { offset, .. }) => (offset, Tampered(offset).to_string()),
                Err(error) => return Err(error),
            };
            first.get_or_insert(what);
            scan.skip_damage(offset)?;
        }
        let first = first.or_else(|| (scan.end() == 0).then(|| "it is empty".to_owned()));
        findings.extend(first.map(|what| finding(&file.path, what)));
        if !is_last && files[index + 1].number != file.number + 1 {
            let missing = LogFile::new(&file.path.with_file_name(""), file.number + 1);
            findings.push(finding(&missing.path, "it is missing"));
        }
    }
    Ok(findings)
}

/// Returns the line for a damaged file.
pub(crate) fn finding(path: &Path, what: impl Display) -> String {
    format!("{}: {what}", path.display())
}
