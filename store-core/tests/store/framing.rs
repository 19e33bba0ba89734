//! A schema chooses the frames around its objects, and the store trusts them only after a trial.

use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::plumbing::{Action, Framed, Framing};
use store_core::{DecodeError, Encoding as _, Meta, Object, Read as _, Schema, Store, schema};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    id: u64,
    meta: Meta,
}

const ACTIONS: [Action; 3] = [Action::Create, Action::Update, Action::Delete];

/// A record is a length of four bytes and a note. A change has its action before that.
enum Lengths {
    Correct,
    WrongSize,
    LosesActions,
    LosesRecords,
}

impl Framing for Lengths {
    fn change_len(&self, _: &str, body_len: usize) -> usize {
        1 + 4 + body_len + usize::from(matches!(self, Self::WrongSize))
    }

    fn write_change(&self, action: Action, object: Framed<'_>, out: &mut Vec<u8>) {
        out.push(if matches!(self, Self::LosesActions) {
            0
        } else {
            action as u8
        });
        Self::Correct.write_record(object, out);
    }

    fn read_change<'a>(
        &self,
        input: &mut &'a [u8],
    ) -> Result<Option<(Action, Framed<'a>)>, DecodeError> {
        let Some(&action) = input.split_off_first() else {
            return Ok(None);
        };
        let action = ACTIONS.get(usize::from(action)).ok_or("no action")?;
        Ok(Some((*action, self.read_record(input)?)))
    }

    fn write_record(&self, Framed { body, .. }: Framed<'_>, out: &mut Vec<u8>) {
        let len_max = if matches!(self, Self::LosesRecords) {
            255
        } else {
            usize::MAX
        };
        out.extend(
            u32::try_from(body.len().min(len_max))
                .unwrap()
                .to_be_bytes(),
        );
        out.extend(body);
    }

    fn read_record<'a>(&self, input: &mut &'a [u8]) -> Result<Framed<'a>, DecodeError> {
        let len = u32::from_be_bytes(input.split_off(..4).ok_or("no length")?.try_into()?);
        let body = input.split_off(..len as usize).ok_or("no body")?;
        Ok(Framed {
            table: "note",
            body,
        })
    }
}

macro_rules! framed {
    ($($name:ident),+) => {$(
        schema! {
            struct $name { Note }

            const FRAMING: Option<&'static dyn Framing> = Some(&Lengths::$name);
        }
    )+};
}

#[test]
fn the_log_and_the_checkpoints_have_the_frames_of_the_schema() {
    framed!(Correct);
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        let journal = Journal::open_or_create(dir.path(), JournalOptions::default());
        Store::<Correct>::new(journal.unwrap()).unwrap()
    };
    let note = open()
        .update(|tx| tx.create(Note::default()))
        .unwrap()
        .value;
    let (store, mut body, mut record, mut saved) = (open(), Vec::new(), Vec::new(), Vec::new());
    assert_eq!(store.view().len::<Note>(), 1);
    note.encode(&mut body);
    Lengths::Correct.write_record(
        Framed {
            table: "note",
            body: &body,
        },
        &mut record,
    );
    store.save(&mut saved).unwrap();
    assert!(saved.windows(record.len()).any(|part| part == record));
}

#[test]
fn a_store_does_not_open_with_a_framing_that_would_lose_data() {
    framed!(WrongSize, LosesActions, LosesRecords);
    fn error<S: Schema>() -> String {
        Store::<S>::new(Loopback::new()).unwrap_err().to_string()
    }
    for (error, cause) in [
        (
            error::<WrongSize>(),
            "`note` and a body of length 1: `change_len`",
        ),
        (error::<LosesActions>(), "`read_change` does not read"),
        (error::<LosesRecords>(), "length 16384: `read_record`"),
    ] {
        assert!(error.contains(cause), "{error}");
    }
}
