//! Handwritten frames, split at every position, and random frames.

use std::fmt::Write as _;

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// The characters with codes of 5, 6, 7 and 8 bits, in the order of their codes (RFC 7541, appendix B).
const CHARACTERS: [(usize, &str); 4] = [
    (5, "012aceiost"),
    (6, " %-./3456789=A_bdfghlmnpru"),
    (7, ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
    (8, "&*,;XZ"),
];

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const INCREMENTAL: u8 = 0x40;
const NOT_INDEXED: u8 = 0;
const NEVER_INDEXED: u8 = 0x10;

fn huffman(text: &str) -> Vec<u8> {
    let mut bits = String::new();
    for character in text.chars() {
        let mut code = 0;
        for (length, characters) in CHARACTERS {
            if let Some(at) = characters.find(character) {
                write!(bits, "{:0length$b}", code + at).unwrap();
            }
            code = (code + characters.len()) << 1;
        }
    }
    while !bits.len().is_multiple_of(8) {
        bits.push('1');
    }
    let byte = |at| u8::from_str_radix(&bits[at..at + 8], 2).unwrap();
    (0..bits.len()).step_by(8).map(byte).collect()
}

fn string(text: &str, is_huffman: bool) -> Vec<u8> {
    let (bytes, flag) = if is_huffman {
        (huffman(text), 0x80)
    } else {
        (text.as_bytes().to_vec(), 0)
    };
    let mut string = match u8::try_from(bytes.len()).unwrap() {
        short @ ..0x7f => vec![flag | short],
        long => vec![flag | 0x7f, long - 0x7f],
    };
    string.extend(bytes);
    string
}

fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    let mut frame = vec![length[1], length[2], length[3], kind, flags, 0, 0, 0, 1];
    frame.extend(payload);
    frame
}

/// A connection that sends these frames.
fn stream(frames: &[Vec<u8>]) -> Vec<u8> {
    let settings = frame(4, 0, &[0, 4, 0, 0, 0xff, 0xff]);
    [PREFACE, &settings, &frames.concat()].concat()
}

/// Returns what `h2` sees of a stream that arrives in reads of these lengths.
fn filtered(bytes: &[u8], reads: &[usize]) -> Result<Vec<u8>, Malformed> {
    let mut filter = AuthorityFilter::new();
    let mut out = BytesMut::new();
    let mut rest = bytes;
    for read in reads {
        let (now, later) = rest.split_at((*read).min(rest.len()));
        filter.filter(now, &mut out)?;
        rest = later;
    }
    filter.filter(rest, &mut out)?;
    Ok(out.to_vec())
}

/// Asserts the filter's output for a stream, split at every position.
#[track_caller]
fn assert_becomes(given: &[u8], expected: &[u8]) {
    for split in 0..=given.len() {
        let filtered = filtered(given, &[split]).unwrap();
        assert_eq!(
            filtered.escape_ascii().to_string(),
            expected.escape_ascii().to_string(),
            "split at {split}"
        );
    }
}

/// All representations of the field `:authority`: name from the static table, plain, or Huffman-coded.
fn authorities(value: &str) -> Vec<Vec<u8>> {
    let mut fields = Vec::new();
    for kind in [INCREMENTAL, NOT_INDEXED, NEVER_INDEXED] {
        for is_huffman in [false, true] {
            let value = string(value, is_huffman);
            fields.push([&[kind | 1], &value[..]].concat());
            for name in [string(":authority", false), string(":authority", true)] {
                fields.push([&[kind], &name[..], &value].concat());
            }
        }
    }
    fields
}

const POST: u8 = 0x83;

/// The literal field `:path`, in the given representation.
fn path(kind: u8, value: &str) -> Vec<u8> {
    [&[kind | 4], &string(value, true)[..]].concat()
}

#[test]
fn the_authority_disappears_in_every_form() {
    let fly = path(NOT_INDEXED, "/a.Bird/Fly%20");
    for authority in [
        "/run/state house/s.sock",
        "tmp%2Fa.sock",
        "",
        "localhost:4242",
    ] {
        for authority in authorities(authority) {
            let given = [&[POST][..], &authority, &fly].concat();
            let expected = [&[POST][..], &fly].concat();
            assert_becomes(
                &stream(&[frame(HEADERS, 5, &given)]),
                &stream(&[frame(HEADERS, 5, &expected)]),
            );
        }
    }
    // The field of the static table, which has no value.
    assert_becomes(
        &stream(&[frame(HEADERS, 4, &[POST, 0x81])]),
        &stream(&[frame(HEADERS, 4, &[POST])]),
    );
}

/// Regression: an authority whose name came from the dynamic table was not recognized.
#[test]
fn references_to_the_dynamic_table_are_replaced() {
    let field = |name: &str, value: &str| {
        let name = string(name, false);
        [&[INCREMENTAL], &name[..], &string(value, false)].concat()
    };
    let literal = |name: &str, value: &str| {
        let name = string(name, false);
        [&[NOT_INDEXED], &name[..], &string(value, false)].concat()
    };
    let first = [
        field("x", "1"),
        field(":authority", "/a"),
        path(INCREMENTAL, "/b"),
    ];
    // The newest entry has the number 62, so `:authority` has 63.
    let authority = [&[INCREMENTAL | 0x3f, 0][..], &string("/c", false)].concat();
    let second = [&[0xbe, 0xbf, 0xc0][..], &authority].concat();
    // Now `:path` has 63.
    let renamed = [&[NOT_INDEXED | 0xf, 63 - 15][..], &string("/d", true)].concat();
    let third = [&renamed[..], &[0xbf, 0xc1]].concat();
    assert_becomes(
        &stream(&[
            frame(HEADERS, 4, &first.concat()),
            frame(HEADERS, 4, &second),
            frame(HEADERS, 4, &third),
        ]),
        &stream(&[
            frame(HEADERS, 4, &[literal("x", "1"), path(0, "/b")].concat()),
            frame(HEADERS, 4, &[path(0, "/b"), literal("x", "1")].concat()),
            frame(
                HEADERS,
                4,
                &[path(0, "/d"), path(0, "/b"), literal("x", "1")].concat(),
            ),
        ]),
    );
}

#[test]
fn old_entries_leave_the_dynamic_table() {
    let entry = |value: &str| path(INCREMENTAL, value);
    let newest = |at: u8| frame(HEADERS, 4, &[0x80 | (62 + at)]);
    let long = "a".repeat(100);
    // 5 bytes for the name, 100 for the value and 32 more: a table of 274 bytes has room for two.
    let size = [0x3f, 0xf3, 0x01];
    let three = [&size[..], &entry(&long), &entry("b"), &entry(&long)].concat();
    let filled = frame(HEADERS, 4, &three);
    assert!(filtered(&stream(&[filled.clone(), newest(0), newest(1)]), &[]).is_ok());
    assert_eq!(filtered(&stream(&[filled, newest(2)]), &[]), Err(Malformed));
}

#[test]
fn padding_priority_and_continuations_are_understood() {
    let fly = path(NOT_INDEXED, &"/abc".repeat(40));
    let block = [&authorities("/a.sock")[3][..], &fly].concat();
    let (first, rest) = block.split_at(9);
    let (second, third) = rest.split_at(70);
    let padded = [&[3, 0, 0, 0, 0, 7], first, b"/%/"].concat();
    let data = frame(0, 1, b"\x41\x01/");
    assert_becomes(
        &stream(&[
            frame(HEADERS, PADDED | PRIORITY, &padded),
            frame(CONTINUATION, 0, second),
            frame(CONTINUATION, 4, third),
            data.clone(),
            frame(HEADERS, 5, &block),
        ]),
        &stream(&[frame(HEADERS, 4, &fly), data, frame(HEADERS, 5, &fly)]),
    );
}

#[test]
fn a_long_header_block_is_split_into_frames() {
    let value = "x".repeat(100);
    let field = path(INCREMENTAL, &value);
    let references = [&field[..], &[0xbe; 200]].concat();
    let literals = path(NOT_INDEXED, &value).repeat(201);
    let (first, second) = literals.split_at(PAYLOAD_BYTES_MAX);
    assert_becomes(
        &stream(&[frame(HEADERS, 5, &references)]),
        &stream(&[frame(HEADERS, 1, first), frame(CONTINUATION, 4, second)]),
    );
}

#[test]
fn malformed_headers_are_an_error() {
    let bomb = [&path(INCREMENTAL, &"x".repeat(200))[..], &[0xbe; 10_000]].concat();
    for frames in [
        [frame(HEADERS, 0, &[POST]), frame(0, 0, &[])],
        [frame(HEADERS, 4, &[0xbe]), frame(0, 0, &[])],
        [frame(HEADERS, 4, &[0x41, 9]), frame(0, 0, &[])],
        [frame(HEADERS, 4 | PADDED, &[9]), frame(0, 0, &[])],
        [frame(HEADERS, 4, &bomb), frame(0, 0, &[])],
    ] {
        assert_eq!(filtered(&stream(&frames), &[]), Err(Malformed));
    }
}

#[test]
fn the_preface_counts_once_the_first_frame_begins() {
    let mut filter = AuthorityFilter::new();
    let bytes = stream(&[]);
    let (silent, settings) = bytes.split_at(PREFACE.len() + FRAME_HEADER_BYTES - 1);
    filter.filter(silent, &mut BytesMut::new()).unwrap();
    assert!(!filter.has_preface());
    filter.filter(settings, &mut BytesMut::new()).unwrap();
    assert!(filter.has_preface());
}

fn frames() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let kind = prop_oneof![Just(HEADERS), Just(CONTINUATION), any::<u8>()];
    let one = (kind, any::<u8>(), vec(any::<u8>(), 0..40));
    vec(
        one.prop_map(|(kind, flags, payload)| frame(kind, flags, &payload)),
        0..6,
    )
}

proptest! {
    #[test]
    fn the_output_does_not_depend_on_how_a_stream_is_split(frames in frames(), reads in vec(0..30_usize, 0..20)) {
        let stream = stream(&frames);
        prop_assert_eq!(filtered(&stream, &reads), filtered(&stream, &[]));
    }

    #[test]
    fn other_fields_and_frames_pass_unchanged(
        text in "[ -~]{0,40}",
        data in vec(any::<u8>(), 0..40),
        reads in vec(0..30_usize, 0..20),
    ) {
        let field = [&[0x0f, 0x10], &string(&text, false)[..]].concat();
        let stream = stream(&[frame(HEADERS, 4, &field), frame(0, 1, &data)]);
        prop_assert_eq!(filtered(&stream, &reads), Ok(stream));
    }
}
