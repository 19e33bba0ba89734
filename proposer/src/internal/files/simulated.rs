//! Runs a program on a disk that loses power. For the tests of this workspace; not a part of the stable API. It needs Linux.
//!
//! The program uses a real directory. Its flushes, on any thread, reach the model in `model.rs` instead of the kernel. Each flush and each
//! promise of the program is a *moment*. [`simulate`] runs the program again on what a power loss or a kill at a moment leaves.
//!
//! With `SKIP_FLUSH=FILE:LINE`, the flush at that place has no effect. `cargo xtask verify mutations flushes` tries each.

mod directory;
mod model;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{BuildHasher as _, RandomState};
use std::os::fd::AsRawFd as _;
use std::panic::Location;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, fmt, mem, thread};

use self::directory::Directory;
use self::model::Model;
use crate::sync::lock;
use crate::testing::{Random, report_progress};

/// The disks on which programs run, by their directories.
static DISKS: Mutex<BTreeMap<PathBuf, Arc<Mutex<Disk>>>> = Mutex::new(BTreeMap::new());

struct Disk {
    directory: Directory,
    model: Model,
    /// The moments since the last promise.
    moments: Vec<Moment>,
    /// Chooses the flushes that take long, so that other threads overtake them.
    delays: Option<Random>,
}

struct Moment {
    model: Model,
    place: &'static Location<'static>,
}

/// One run of a program. `P` is what its earlier runs and this one have promised, such as the acknowledged writes.
pub struct Run<P> {
    /// The root of the disk.
    pub dir: PathBuf,
    /// The number of crashes before this run: 0, 1 or 2. No run follows the third one.
    pub crashes: usize,
    /// For the choices of the program.
    pub random: Random,
    promised: P,
    moments: Vec<(Moment, P)>,
    disk: Arc<Mutex<Disk>>,
    /// The disk at the start, and how it came about.
    origin: (Model, String),
}

/// Runs `program` on an empty disk, and again after a power loss and after a kill at up to `moments_max` of its moments. Each of those runs
/// also loses power. The program starts, checks [what was promised](Run::promised), and does some work.
///
/// Threads can change the moments of a seed. So a failure also keeps the directory on which the program has started.
pub fn simulate<P: Clone + Default>(seed: u64, moments_max: usize, program: impl Fn(&mut Run<P>)) {
    let (mut random, mut directories) = (Random::new(seed), 0);
    let mut left = vec![(
        Model::default(),
        "the first start".to_owned(),
        P::default(),
        0,
    )];
    while let Some((model, story, promised, crashes)) = left.pop() {
        let mut run = Run::new((model, story.clone()), promised, crashes, random.number());
        program(&mut run);
        report_progress();
        run.promise(|_| ());
        directories += usize::from(crashes > 0);
        let moments = mem::take(&mut run.moments);
        for (Moment { model, place }, promised) in
            varied(moments, &mut random).take([moments_max, 2, 0][crashes])
        {
            let after = model.after_power_loss(&mut random);
            left.push((
                after,
                format!("{story}, a power loss at {place}"),
                promised.clone(),
                crashes + 1,
            ));
            if crashes == 0 {
                left.push((model, format!("{story}, a kill at {place}"), promised, 1));
            }
        }
    }
    println!("seed {seed}: started on {directories} directories");
}

/// Returns the last moment, which has all promises, and then the others at random. Each step from one place to the next comes once before
/// any comes twice, so that a rare step is tried as often as a common one.
fn varied<P>(
    mut moments: Vec<(Moment, P)>,
    random: &mut Random,
) -> impl Iterator<Item = (Moment, P)> + use<P> {
    let (last, mut before, mut steps) = (moments.pop(), None, BTreeMap::<_, Vec<_>>::new());
    for moment in moments {
        let alike = steps
            .entry((before.replace(moment.0.place), moment.0.place))
            .or_default();
        alike.insert(random.below(alike.len() + 1), moment);
    }
    let mut ranked: Vec<_> = steps
        .into_values()
        .flat_map(|alike| alike.into_iter().enumerate())
        .collect();
    ranked.sort_by_cached_key(|(rank, _)| (*rank, random.number()));
    last.into_iter()
        .chain(ranked.into_iter().map(|(_, moment)| moment))
}

impl<P: Clone> Run<P> {
    fn new(origin: (Model, String), promised: P, crashes: usize, seed: u64) -> Self {
        // Without `tempfile`, which every user of the feature `testing` would have to build.
        let name = format!("power-loss-{:x}", RandomState::new().hash_one(seed));
        let dir = env::temp_dir()
            .canonicalize()
            .expect("a temporary directory")
            .join(name);
        let disk = Arc::new(Mutex::new(Disk {
            directory: Directory::create(&dir, &origin.0.cached).expect("room for a few files"),
            model: origin.0.clone(),
            moments: Vec::new(),
            delays: (crashes == 0).then(|| Random::new(!seed)),
        }));
        lock(&DISKS).insert(dir.clone(), Arc::clone(&disk));
        Self {
            dir,
            crashes,
            random: Random::new(seed),
            promised,
            moments: Vec::new(),
            disk,
            origin,
        }
    }

    /// Returns what must hold after a crash at this moment.
    pub const fn promised(&self) -> &P {
        &self.promised
    }

    /// Changes what must hold from now on. Allow the result of an operation before it begins, and require it after it has returned.
    #[track_caller]
    pub fn promise(&mut self, change: impl FnOnce(&mut P)) {
        let mut disk = lock(&self.disk);
        let now = disk.moment();
        let past = mem::take(&mut disk.moments).into_iter().chain([now]);
        self.moments
            .extend(past.map(|moment| (moment, self.promised.clone())));
        change(&mut self.promised);
    }

    /// Lets no crash happen before this moment.
    pub fn skip_to_here(&mut self) {
        lock(&self.disk).moments.clear();
        self.moments.clear();
    }

    /// Whether any file contains this text.
    pub fn has_text(&self, wanted: &str) -> bool {
        let tree = lock(&self.disk).directory.read();
        let mut contents = tree
            .names
            .values()
            .filter_map(|inode| tree.files.get(inode));
        contents.any(|content| String::from_utf8_lossy(content).contains(wanted))
    }
}

impl<P> Drop for Run<P> {
    fn drop(&mut self) {
        lock(&DISKS).remove(&self.dir);
        let _left_behind = fs::remove_dir_all(&self.dir);
        let ((model, story), copy) = (&self.origin, self.dir.with_extension("failed"));
        if thread::panicking() && Directory::create(&copy, &model.cached).is_ok() {
            eprintln!("{} has the disk after {story}", copy.display());
        }
    }
}

impl<P> fmt::Debug for Run<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "<the run after {}>", self.origin.1)
    }
}

impl Disk {
    #[track_caller]
    fn moment(&mut self) -> Moment {
        self.model.observe(self.directory.read());
        self.directory
            .retain(|inode| self.model.may_have_name(inode));
        Moment {
            model: self.model.clone(),
            place: Location::caller(),
        }
    }
}

/// Flushes a file or a directory on a simulated disk. Returns false if it is neither on nor above one.
#[track_caller]
pub(super) fn flush(file: &File) -> bool {
    let disks = lock(&DISKS);
    // Benchmarks have this code, too.
    if disks.is_empty() {
        return false;
    }
    let path = fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd())).expect("Linux");
    let Some(disk) = path.ancestors().find_map(|dir| disks.get(dir).cloned()) else {
        return disks.keys().any(|dir| dir.starts_with(&path));
    };
    drop(disks);
    let is_slow = lock(&disk)
        .delays
        .as_mut()
        .is_some_and(|random| random.one_in(4));
    if is_slow {
        thread::sleep(Duration::from_millis(10));
    }
    let disk = &mut *lock(&disk);
    let before = disk.moment();
    let is_skipped = env::var("SKIP_FLUSH")
        .is_ok_and(|place| place == format!("{}:{}", before.place.file(), before.place.line()));
    if is_skipped
        || disk
            .directory
            .inode_of(file)
            .is_some_and(|inode| disk.model.flush(inode))
    {
        disk.moments.push(before);
    }
    true
}
