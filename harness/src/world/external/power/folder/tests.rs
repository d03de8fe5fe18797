//! Tests power cuts on files with direct calls, without mounting the file system.

use super::*;
use proptest::prelude::*;
use std::os::unix::fs::FileExt;

/// An operation on a file.
#[derive(Clone, Debug)]
enum Step {
    Write { offset: u64, bytes: Vec<u8> },
    Resize(u64),
    Sync,
    Close,
}

fn step() -> impl Strategy<Value = Step> {
    let place = 0..3 * PAGE;
    prop_oneof![
        4 => (place.clone(), proptest::collection::vec(any::<u8>(), 1..6000))
            .prop_map(|(offset, bytes)| Step::Write { offset, bytes }),
        2 => place.prop_map(Step::Resize),
        1 => Just(Step::Sync),
        1 => Just(Step::Close),
    ]
}

proptest! {
    #[test]
    fn a_power_cut_keeps_only_synced_data(steps in proptest::collection::vec(step(), 1..20)) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        fs::write(&path, "as it was").unwrap();
        let mut files = Files::open(folder.path()).unwrap();
        let ino = files.look_up(INodeNo::ROOT, "file".as_ref()).unwrap().ino;
        files.start_use(ino).unwrap();
        let mut synced = fs::read(&path).unwrap();
        for step in steps {
            match step {
                Step::Write { offset, bytes } => {
                    let range = offset..offset + bytes.len() as u64;
                    files.change(ino, range, |file| file.write_all_at(&bytes, offset)).unwrap();
                }
                Step::Resize(size) => {
                    files.change(ino, size..u64::MAX, |file| file.set_len(size)).unwrap();
                }
                Step::Sync => {
                    files.past.remove(&ino);
                    synced = fs::read(&path).unwrap();
                }
                Step::Close => {
                    files.end_use(ino).unwrap();
                    files.start_use(ino).unwrap();
                }
            }
        }
        files.lose_unsynced().unwrap();
        prop_assert_eq!(fs::read(&path).unwrap(), synced);
    }
}

/// Writes a new file and returns its inode number.
fn write(files: &mut Files, name: &str, content: &str) -> INodeNo {
    File::create_new(files.child(INodeNo::ROOT, name.as_ref()).unwrap()).unwrap();
    let ino = files.look_up(INodeNo::ROOT, name.as_ref()).unwrap().ino;
    let all = 0..content.len() as u64;
    files.change(ino, all, |file| file.write_all_at(content.as_bytes(), 0)).unwrap();
    ino
}

#[test]
fn a_rename_syncs_the_file_only_if_it_replaces_another() {
    let folder = tempfile::tempdir().unwrap();
    let mut files = Files::open(folder.path()).unwrap();
    let mut rename = |from: &str, to: &str| {
        write(&mut files, from, from);
        let [from, to] = [from, to].map(|name| (INodeNo::ROOT, name.as_ref()));
        files.rename(from, to, RenameFlags::empty()).unwrap();
    };
    rename("first", "config");
    rename("second", "config");
    rename("third", "log");
    files.lose_unsynced().unwrap();
    let left = |name| fs::read_to_string(folder.path().join(name)).unwrap();
    assert_eq!((left("config"), left("log")), ("second".to_owned(), String::new()));
}

/// Some databases create files under a temporary name, link them to the final one, and remove the
/// first.
#[test]
fn a_file_that_lost_one_of_its_names_still_loses_unsynced_data() {
    let folder = tempfile::tempdir().unwrap();
    let mut files = Files::open(folder.path()).unwrap();
    write(&mut files, "draft", "unsynced");
    fs::hard_link(folder.path().join("draft"), folder.path().join("log")).unwrap();
    files.look_up(INodeNo::ROOT, "log".as_ref()).unwrap();
    files.remove(INodeNo::ROOT, "draft".as_ref(), |path| fs::remove_file(path)).unwrap();
    files.lose_unsynced().unwrap();
    assert_eq!(fs::read_to_string(folder.path().join("log")).unwrap(), "");
}

/// The next file may get the inode number of a removed one and must not inherit its old data.
#[test]
fn a_removed_file_is_forgotten_once_it_is_closed() {
    let folder = tempfile::tempdir().unwrap();
    let mut files = Files::open(folder.path()).unwrap();
    let ino = write(&mut files, "file", "unsynced");
    files.remove(INodeNo::ROOT, "file".as_ref(), |path| fs::remove_file(path)).unwrap();
    assert!(files.past.contains_key(&ino), "it can still be written");
    files.end_use(ino).unwrap();
    assert!(files.past.is_empty());
}
