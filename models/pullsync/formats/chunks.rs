//! Real addresses, signatures and stamps (spec 2 and 3.4). A second implementation has computed the expected hashes.

use std::sync::Arc;

use bytes::Bytes;
use concord_model_harness::lockstep::{Comparison, compare};
use concord_pullsync::chunk::{self, Soc};
use concord_pullsync::store::{fingerprints, interval_key};
use concord_pullsync::{Address, Batches, Chunk, Disk, Mode, Real, Space as _, Storage as _};

/// Returns the first eight bytes, which are enough to tell hashes apart.
fn prefix(address: Address) -> u64 {
    u64::from_be_bytes(*address.0.first_chunk().expect("an address has 32 bytes"))
}

pub(super) fn content_addresses() -> Comparison {
    // The core hashes sections of 64 bytes one by one if there are up to three, and otherwise eight at once.
    for (length, expected) in [
        (0, None),
        (1, Some(0xfe60_ba40_b875_99dd)),
        (64, Some(0x4900_72cc_55b8_ad38)),
        (65, Some(0x5415_52ba_e05e_9a63)),
        (192, Some(0xcdf7_6b4f_75e3_140d)),
        (193, Some(0x2086_a47b_b5c5_1384)),
        (513, Some(0x1df2_7889_57bf_da6e)),
        (705, Some(0xc698_c454_c05e_1681)),
        (2049, Some(0x3141_a09c_7b75_665e)),
        (4032, Some(0x4ac4_6060_219d_b304)),
        (4096, Some(0x24c3_6e7d_a40d_7f78)),
        (4097, None),
    ] {
        let payload = Vec::from_iter((0..length).map(|index| (index % 251) as u8));
        let made = chunk::new(&payload).ok();
        let found = made.as_ref().map(|(address, _)| prefix(*address));
        compare!(format!("the address of {length} bytes"), found, expected);
        let Some((address, data)) = made else {
            continue;
        };
        for size in [7, length + 8, 4104, 4105] {
            let mut padded = data.to_vec();
            padded.resize(size, 0);
            let is_valid = Real::is_valid(&address, &padded.into());
            compare!(
                format!("the validity of {length} bytes in {size}"),
                is_valid,
                (8..=4104).contains(&size)
            );
        }
        let mut other = address;
        other.0[31] ^= 1;
        compare!(Real::is_valid(&other, &data), false);
        compare!(chunk::kind(&address.0[..31], &data), chunk::Kind::Invalid);
    }
    Ok(())
}

pub(super) fn signatures() -> Comparison {
    // With r = 2, each of the four recovery IDs yields an owner. No point has the coordinate 5.
    const BY_RECOVERY_ID: [u64; 4] = [
        0x898f_1911_8504_7121,
        0x18fa_0b6c_0ecf_6fd1,
        0xd2d8_4325_6641_e907,
        0x93f3_9450_fb3e_3b1e,
    ];
    // A case has r, each byte of s, v, the length of the wrapped chunk, and the address.
    let mut cases = vec![
        (2, 0xee, 27, 8, Some(0x13d0_a95d_999f_b84c)),
        (2, 1, 27, 4104, Some(0x110b_50bd_514e_7a32)),
        (2, 1, 27, 4105, None),
        (2, 1, 27, 7, None),
        (2, 1, 26, 8, None),
        (2, 1, 35, 8, None),
        (2, 0, 27, 8, None),
        (2, 0xff, 27, 8, None),
        (5, 1, 27, 8, None),
    ];
    let addresses = [27, 32, 29, 34].into_iter().zip(BY_RECOVERY_ID);
    cases.extend(addresses.map(|(v, address)| (2, 1, v, 8, Some(address))));
    for (r, s, v, length, expected) in cases {
        let data = [
            &[7; 32][..],
            &[0; 31],
            &[r],
            &[s; 32],
            &[v],
            &vec![3; length],
        ]
        .concat();
        let address = Soc::parse(&data).ok().map(|soc| soc.address);
        let name = format!("the address of {length} bytes with r = {r}, s = {s}… and v = {v}");
        compare!(name, address.map(prefix), expected);
        // Recovering a key is slow, so only the largest chunk is also validated.
        if let (Some(mut address), 4104) = (address, length) {
            let data = Bytes::from(data);
            compare!(Real::is_valid(&address, &data), true);
            address.0[31] ^= 1;
            compare!(Real::is_valid(&address, &data), false);
        }
    }
    Ok(())
}

pub(super) fn overlays() -> Comparison {
    let overlay = Address([9; 32]);
    compare!(Real::proximity(&overlay, &overlay), 31);
    compare!(Real::proximity(&overlay, &Address([8; 32])), 7);
    compare!(prefix(Real::alias(&overlay, 258)), 0x0909_0909_b799_00ee);
    compare!(interval_key(&overlay, 10), "09".repeat(32) + "|10");
    compare!(serde_json::json!(overlay), "09".repeat(32));
    Ok(())
}

/// Returns the stamp whose batch ends, and whose serial begins, with these numbers.
fn stamp(batch: u16, serial: u16) -> Bytes {
    let (batch, serial) = (batch.to_be_bytes(), serial.to_be_bytes());
    [&[0; 30][..], &batch, &serial, &[0; 63]].concat().into()
}

/// Returns the fingerprint and the sorted stamps of a chunk that was pulled with these stamps.
fn stored(stamps: &[Bytes]) -> (Vec<u64>, Vec<Bytes>) {
    let address = Address([1; 32]);
    let chunks = Vec::from_iter(stamps.iter().map(|stamp| Chunk::<Real> {
        address,
        data: (0..100).collect(),
        stamp: stamp.clone(),
    }));
    let mut disk = Disk::of(address);
    let never = "a disk in memory never fails";
    disk.put(Mode::Sync, &chunks).expect(never);
    let mut kept = disk.other_stamps(&address).expect(never);
    kept.extend(disk.chunk(&address).expect(never).map(|chunk| chunk.stamp));
    kept.sort();
    (fingerprints(&disk, &[address]).expect(never), kept)
}

pub(super) fn stamps() -> Comparison {
    let batches = Batches(Arc::new([[0; 32]].into()));
    for (batch, length) in [(0, 0), (0, 96), (0, 97), (0, 98), (1, 97)] {
        let mut stamp = stamp(batch, 1).to_vec();
        stamp.resize(length, 0);
        let is_accepted = Real::is_stamped(&batches, &Address::default(), &stamp.into());
        let name = format!("whether {length} bytes of batch {batch} are accepted");
        compare!(name, is_accepted, (batch, length) == (0, 97));
    }

    let filled =
        |batch, serial, length| Bytes::from([vec![batch; 32], vec![serial; length]].concat());
    let given = [
        filled(3, 9, 66),
        filled(2, 4, 65),
        filled(1, 5, 65),
        filled(1, 4, 65),
        filled(4, 9, 64),
    ];
    let kept = vec![filled(1, 5, 65), filled(2, 4, 65)];
    compare!(stored(&given), (vec![0x7610_d037_dd12_9ed2], kept));

    // Of 1,002 stamps, the two of the lowest batches among those with the lowest serial must go.
    let mut many = Vec::from_iter((0..1_002).map(|batch| stamp(batch, (batch + 1) % 7)));
    let (_, kept) = stored(&many);
    many.retain(|it| ![stamp(6, 0), stamp(13, 0)].contains(it));
    compare!("whether the right 1,000 stamps stay", kept == many, true);
    Ok(())
}
