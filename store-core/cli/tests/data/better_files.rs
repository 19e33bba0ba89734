//! A backup never replaces a better file, whether the program or the subcommand writes it.

use std::fs;
use std::io::{self, BufRead as _, Write as _};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::thread;

use proposer::internal::backup;
use proposer::testing::{Random, for_each_seed};
use proposer::{Epoch, Key, Loopback, Version};
use proposer_journal::{Journal, JournalOptions};
use store_cli::AdminSocket;
use store_core::{BackupError, Store, check_backup};

use crate::admin::run;
use crate::support::*;

const KEY: [u8; 32] = [7; 32];

/// One way to write the file `backups/nightly`.
struct Nightly {
    site: Site,
    file: PathBuf,
    key: Option<Key>,
    uses_socket: bool,
}

impl Nightly {
    /// Returns each way, for a plain and for an encrypted log.
    fn all() -> impl Iterator<Item = Self> {
        [
            (false, None),
            (true, None),
            (false, Some(KEY)),
            (true, Some(KEY)),
        ]
        .into_iter()
        .map(|(uses_socket, key)| {
            let site = Site::new();
            fs::create_dir(site.path("backups")).unwrap();
            Self {
                file: site.path("backups/nightly"),
                site,
                key: key.map(Key::from),
                uses_socket,
            }
        })
    }

    fn store(&self, name: &str) -> Store<Tables> {
        let (dir, options) = (self.site.path(name), JournalOptions::default());
        let journal = match &self.key {
            Some(key) => Journal::open_or_create_encrypted(dir, options, key),
            None => Journal::open_or_create(dir, options),
        };
        Store::new(journal.unwrap()).unwrap()
    }

    /// Returns whether the backup was saved.
    fn save(&self, store: &Store<Tables>) -> bool {
        if self.uses_socket {
            let socket = self.site.path("admin.sock");
            let _server = AdminSocket::new(store).listen(&socket).unwrap();
            return run(&socket, &format!("backup {}", self.file.display())).is_ok();
        }
        match store.backup().to_file(&self.file).wait() {
            Ok(_) => true,
            Err(BackupError::File { source, .. })
                if source.kind() == io::ErrorKind::AlreadyExists =>
            {
                false
            }
            Err(error) => panic!("{error}"),
        }
    }

    /// Returns the name and the position of each file.
    fn backups(&self) -> Vec<(String, (Epoch, Version))> {
        let describe = |(path, bytes): (PathBuf, Vec<u8>)| {
            let report = check_backup::<Tables>(&*bytes, self.key.as_ref()).unwrap();
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            (name, (report.epoch, report.version))
        };
        let all = files(&self.site.path("backups"));
        all.into_iter().map(describe).collect()
    }
}

fn position(store: &Store<Tables>) -> (Epoch, Version) {
    (store.view().epoch(), store.view().version())
}

fn copy(from: &Path, to: &Path) {
    for (path, bytes) in files(from) {
        let path = to.join(path.strip_prefix(from).unwrap());
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
}

/// The tutorial's program, started once from another directory, replaced the only backup by an empty one.
#[test]
fn an_empty_store_replaces_no_backup() {
    for nightly in Nightly::all() {
        let store = nightly.store("data");
        assert!(nightly.save(&store) && nightly.save(&store));
        fill(&store);
        assert!(nightly.save(&store));
        assert!(!nightly.save(&nightly.store("elsewhere")));
        assert_eq!(nightly.backups(), [("nightly".into(), position(&store))]);
    }
}

/// A member without a quorum replaced a newer backup, and reported success.
#[test]
fn an_earlier_state_replaces_no_later_one() {
    for nightly in Nightly::all() {
        let store = nightly.store("data");
        fill(&store);
        assert!(nightly.save(&store));
        store.close();
        copy(&nightly.site.path("data"), &nightly.site.path("stale"));
        let store = nightly.store("data");
        // The backup has more than one encrypted part.
        for id in 4..160 {
            add(&store, id, &format!("{id:1000}"));
        }
        assert!(nightly.save(&store) && nightly.save(&store));
        assert!(!nightly.save(&nightly.store("stale")));
        assert_eq!(nightly.backups(), [("nightly".into(), position(&store))]);
    }
}

#[test]
fn a_nightly_job_goes_on_after_a_restore_and_keeps_the_other_history() {
    for nightly in Nightly::all() {
        let store = nightly.store("data");
        fill(&store);
        assert!(nightly.save(&store));
        let (before, saved) = (position(&store), fs::read(&nightly.file).unwrap());
        add(&store, 4, "mistake");
        store.restore(&*saved).unwrap();
        for id in 5..8 {
            add(&store, id, "dog");
            assert!(nightly.save(&store));
        }
        let kept = (format!("nightly.{}", before.0), before);
        assert_eq!(
            nightly.backups(),
            [("nightly".into(), position(&store)), kept]
        );
    }
}

#[test]
fn a_file_that_is_no_backup_stays_unless_it_is_empty() {
    for nightly in Nightly::all() {
        let store = nightly.store("data");
        fill(&store);
        for content in ["letters", "STATEKEY and a key", "{\"export\":1}"] {
            fs::write(&nightly.file, content).unwrap();
            assert!(!nightly.save(&store));
            let unchanged = [(nightly.file.clone(), content.into())];
            assert_eq!(files(&nightly.site.path("backups")), unchanged.into());
        }
        fs::write(&nightly.file, "").unwrap();
        assert!(nightly.save(&store));
        assert_eq!(nightly.backups().len(), 1);
    }
}

#[test]
fn a_backup_with_another_key_or_a_damaged_header_is_kept() {
    for nightly in Nightly::all() {
        let store = nightly.store("data");
        fill(&store);
        let other = store.backup().key(&[8; 32].into()).to_writer(Vec::new());
        let formers = [
            ("kept", other.wait().unwrap().0),
            ("kept.2", b"STATEHSE, cut off".to_vec()),
        ];
        for (_, former) in &formers {
            fs::write(&nightly.file, former).unwrap();
            assert!(nightly.save(&store) && nightly.save(&store));
        }
        for (suffix, former) in formers {
            assert_eq!(
                fs::read(nightly.file.with_extension(suffix)).unwrap(),
                former
            );
        }
        assert_eq!(files(&nightly.site.path("backups")).len(), 3);
    }
}

/// Release 0.2.14 refuses to tell the position of an encrypted file.
#[test]
fn a_service_of_the_previous_release_gets_its_backup_and_keeps_the_former() {
    let site = Site::new();
    let (socket, file) = (site.path("admin.sock"), site.path("nightly"));
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    fill(&store);
    store
        .backup()
        .key(&KEY.into())
        .to_file(&file)
        .wait()
        .unwrap();
    let former = fs::read(&file).unwrap();
    let listener = UnixListener::bind(&socket).unwrap();
    let service = thread::spawn(move || {
        for answers in [
            "{\"piece\":8}\nSTATEBAK{\"position\":{\"epoch\":1,\"version\":1}}\n{\"done\":\"version 1\"}\n",
            "{\"failed\":\"the service does not know this request\"}\n",
        ] {
            let (mut stream, _) = listener.accept().unwrap();
            io::BufReader::new(&stream)
                .read_line(&mut String::new())
                .unwrap();
            stream.write_all(answers.as_bytes()).unwrap();
        }
    });
    let printed = run(&socket, &format!("backup {}", file.display())).unwrap();
    service.join().unwrap();
    assert_has(&printed, "nightly.kept");
    assert_eq!(fs::read(site.path("nightly.kept")).unwrap(), former);
    assert_eq!(fs::read(file).unwrap(), b"STATEBAK");
}

/// The rule: some file has the latest saved version of each epoch, and only an earlier state of the file's own epoch is refused.
#[test]
fn no_order_of_backups_to_one_path_loses_the_latest_state_of_an_epoch() {
    let position = |bytes: &[u8]| (Epoch::new(bytes[8].into()), Version::new(bytes[9].into()));
    for_each_seed("cargo test --workspace --test data one_path", 4, |seed| {
        let (site, mut random) = (Site::new(), Random::new(seed));
        let (file, mut saved) = (site.path("nightly"), Vec::<(Epoch, Version)>::new());
        for _ in 0..30 {
            let numbers = [random.below(3), 1 + random.below(9)].map(|it| it.try_into().unwrap());
            let content = [&b"STATEHSE"[..], &numbers].concat();
            let (epoch, version) = position(&content);
            let result = backup::save_as(&file, &|begin| Some(position(begin)), |out| {
                out.write_all(&content).map(|()| (epoch, version, ()))
            });
            let is_stale = saved
                .last()
                .is_some_and(|last| last.0 == epoch && last.1 > version);
            assert_eq!(result.is_err(), is_stale);
            saved.extend(result.ok().map(|_| (epoch, version)));

            assert_eq!(Some(&position(&fs::read(&file).unwrap())), saved.last());
            let found: Vec<_> = files(&site.path(""))
                .values()
                .map(|it| position(it))
                .collect();
            for (epoch, version) in &saved {
                assert!(found.iter().any(|it| it.0 == *epoch && it.1 >= *version));
            }
        }
    });
}
