//! The types of other crates as keys, and as times of expiry.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use chrono::{DateTime, FixedOffset, Utc};
use ipnet::IpNet;
use jiff::tz::{Offset, TimeZone};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use store_core::{Expires as _, Meta, Object, Read as _, Store, Table, schema};
use time::{OffsetDateTime, UtcOffset};

use crate::keys::{bytes, check, form};

/// Seconds since 1970, nanoseconds after them, and the offset of a zone in seconds.
type Moment = (i64, u32, i32);

fn moment() -> impl Strategy<Value = Moment> {
    // Up to the year 9 000, and just as far back.
    let seconds = prop_oneof![
        -2..2_i64,
        -100_000..100_000_i64,
        -220_000_000_000..220_000_000_000_i64
    ];
    let nanos = prop_oneof![Just(0), Just(999_999_999), 0..1_000_000_000_u32];
    (seconds, nanos, -86_399..86_400)
}

fn system_time((seconds, nanos, _): Moment) -> SystemTime {
    let (epoch, whole) = (
        SystemTime::UNIX_EPOCH,
        Duration::from_secs(seconds.unsigned_abs()),
    );
    (if seconds < 0 {
        epoch - whole
    } else {
        epoch + whole
    }) + Duration::from_nanos(nanos.into())
}

fn of_chrono((seconds, nanos, offset): Moment) -> DateTime<FixedOffset> {
    let zone = FixedOffset::east_opt(offset).unwrap();
    DateTime::from_timestamp(seconds, nanos)
        .unwrap()
        .with_timezone(&zone)
}

fn nanos((seconds, nanos, _): Moment) -> i128 {
    i128::from(seconds) * 1_000_000_000 + i128::from(nanos)
}

fn of_time(moment: Moment) -> OffsetDateTime {
    let time = OffsetDateTime::from_unix_timestamp_nanos(nanos(moment)).unwrap();
    time.to_offset(UtcOffset::from_whole_seconds(moment.2).unwrap())
}

fn of_jiff(moment: Moment) -> jiff::ZonedDateTime {
    let zone = TimeZone::fixed(Offset::from_seconds(moment.2).unwrap());
    jiff::ZonedDateTime::new(
        jiff::Timestamp::from_nanosecond(nanos(moment)).unwrap(),
        zone,
    )
}

fn network() -> impl Strategy<Value = IpNet> {
    let address = prop_oneof![
        any::<IpAddr>(),
        Just(IpAddr::from([10, 0, 0, 1])),
        Just(IpAddr::from([0_u8; 16]))
    ];
    (address, 0..=32_u8).prop_map(|(address, len)| IpNet::new(address, len).unwrap())
}

proptest! {
    #[test]
    fn times_sort_like_their_type_and_all_have_one_encoding(a in moment(), b in moment()) {
        let (chrono, time, jiff) = ([a, b].map(of_chrono), [a, b].map(of_time), [a, b].map(of_jiff));
        check(&chrono[0], &chrono[1])?;
        check(&chrono[0].naive_local(), &chrono[1].naive_local())?;
        check(&chrono[0].date_naive(), &chrono[1].date_naive())?;
        check(&time[0], &time[1])?;
        check(&time[0].to_utc(), &time[1].to_utc())?;
        check(&time[0].date(), &time[1].date())?;
        check(&time[0].date().with_time(time[0].time()), &time[1].date().with_time(time[1].time()))?;
        check(&jiff[0], &jiff[1])?;
        check(&jiff[0].timestamp(), &jiff[1].timestamp())?;
        check(&jiff[0].date(), &jiff[1].date())?;
        check(&jiff[0].datetime(), &jiff[1].datetime())?;
        let forms = [form(&chrono[0]), form(&time[0]), form(&time[0].to_utc()), form(&jiff[0]), form(&jiff[0].timestamp())];
        prop_assert_eq!(BTreeSet::from(forms), [form(&system_time(a))].into());
    }

    #[test]
    fn networks_and_bytes_sort_like_their_type(a in network(), b in network(), bytes in (bytes(), bytes())) {
        check(&a, &b)?;
        match (a, b) {
            (IpNet::V4(a), IpNet::V4(b)) => check(&a, &b)?,
            (IpNet::V6(a), IpNet::V6(b)) => check(&a, &b)?,
            _ => {}
        }
        check(&Bytes::from(bytes.0), &Bytes::from(bytes.1))?;
    }
}

/// The derive knows no type of time by its name.
type Time = DateTime<Utc>;

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(until, network)]
struct Lease {
    #[key]
    network: IpNet,
    meta: Meta,
    #[expires]
    until: Option<Time>,
}

#[test]
fn an_object_is_found_as_expired_exactly_from_its_time_of_expiry() {
    // The third one is in a leap second.
    let times = [(-1, 5), (59, 999_999_999), (59, 1_500_000_000), (60, 1)];
    let times = times.map(|(seconds, nanos)| DateTime::from_timestamp(seconds, nanos));
    let leases = (0..)
        .zip(times.into_iter().chain([None]))
        .map(|(len, until)| {
            let (network, meta) = (
                IpNet::new([10, 0, 0, 0].into(), len).unwrap(),
                Meta::default(),
            );
            Arc::new(Lease {
                network,
                meta,
                until,
            })
        });
    let table = Table::from_objects(leases).unwrap();
    let expiries: Vec<_> = table
        .find(Lease::BY_UNTIL.all())
        .map(|lease| lease.expires_at().unwrap())
        .collect();
    assert_eq!(
        expiries,
        [(-1, 5, 0), (59, 999_999_999, 0), (60, 0, 0), (60, 1, 0)].map(system_time)
    );
    for (earlier, now) in expiries.into_iter().enumerate() {
        let counts =
            [now - Duration::from_nanos(1), now].map(|now| table.count(Lease::expired(now)));
        assert_eq!(counts, [earlier, earlier + 1]);
    }
}

schema! { struct Leases { Lease } }

/// Grouping backwards panicked, because the group of a leap second is not its stored key.
#[test]
fn a_leap_second_is_grouped_with_the_next_second_in_both_directions() {
    let store = Store::<Leases>::new(proposer::Loopback::new()).unwrap();
    let times = [
        (59, 5),
        (59, 1_000_000_000),
        (59, 1_500_000_000),
        (60, 0),
        (60, 1),
    ];
    for (len, (seconds, nanos)) in (0..).zip(times) {
        let network = IpNet::new([10, 0, 0, 0].into(), len).unwrap();
        let (meta, until) = (Meta::default(), DateTime::from_timestamp(seconds, nanos));
        store
            .update(|tx| {
                tx.create(Lease {
                    network,
                    meta,
                    until,
                })
            })
            .unwrap();
    }
    let (view, [early, next, late]) = (
        store.view(),
        [(59, 5, 0), (60, 0, 0), (60, 1, 0)].map(system_time),
    );
    for (range, expected) in [
        (
            (Unbounded, Unbounded),
            vec![(early, 1), (next, 3), (late, 1)],
        ),
        ((Unbounded, Excluded(&next)), vec![(early, 1), (next, 2)]),
        ((Included(&next), Unbounded), vec![(next, 1), (late, 1)]),
    ] {
        let groups = || view.groups(&Lease::BY_EXPIRY, range);
        assert_eq!(groups().collect::<Vec<_>>(), expected);
        assert!(groups().rev().eq(expected.into_iter().rev()), "{range:?}");
    }
}
