//! Every algorithm accepts its own results, and refuses changed inputs.
#![allow(clippy::unwrap_used, reason = "tests")]

mod openssl;

use drydock_crypto as crypto;
use drydock_crypto::Error;

#[test]
fn a_ciphertext_needs_its_key_its_context_and_every_byte() {
    let key = crypto::generate("SYMMETRIC_DEFAULT").unwrap();
    let ciphertext = crypto::encrypt(&key, b"orders", b"secret").unwrap();
    assert_eq!(crypto::decrypt(&key, b"orders", &ciphertext).unwrap(), b"secret");
    assert_ne!(crypto::encrypt(&key, b"orders", b"secret").unwrap(), ciphertext);
    assert_eq!(crypto::decrypt(&key, b"users", &ciphertext), Err(Error::Invalid));
    assert_eq!(crypto::decrypt(&[0; 32], b"orders", &ciphertext), Err(Error::Invalid));
    for position in 0..ciphertext.len() {
        let mut damaged = ciphertext.clone();
        damaged[position] ^= 1;
        assert_eq!(crypto::decrypt(&key, b"orders", &damaged), Err(Error::Invalid));
        assert_eq!(crypto::decrypt(&key, b"orders", &ciphertext[..position]), Err(Error::Invalid));
    }
}

#[test]
fn a_mac_is_that_of_rfc_4231() {
    let message = b"what do ya want for nothing?";
    let mac = crypto::mac(b"Jefe", "HMAC_SHA_256", message).unwrap();
    assert_eq!(mac[..4], [0x5b, 0xdc, 0xc1, 0x46]);
    assert_eq!(crypto::verify_mac(b"Jefe", "HMAC_SHA_256", message, &mac), Ok(()));
    assert_eq!(crypto::verify_mac(b"Jefe", "HMAC_SHA_256", message, &mac[..4]), Err(Error::Invalid));
}

#[test]
fn a_signature_holds_only_for_its_message() {
    for (spec, algorithm) in [
        ("ECC_NIST_P256", "ECDSA_SHA_256"),
        ("ECC_NIST_P384", "ECDSA_SHA_384"),
        ("ECC_NIST_P521", "ECDSA_SHA_512"),
        ("ECC_SECG_P256K1", "ECDSA_SHA_256"),
        ("RSA_2048", "RSASSA_PSS_SHA_256"),
    ] {
        let key = crypto::generate(spec).unwrap();
        let digest = crypto::digest(algorithm, b"pay 1").unwrap();
        let other = crypto::digest(algorithm, b"pay 2").unwrap();
        let signature = crypto::sign(spec, &key, algorithm, &digest).unwrap();
        assert_eq!(crypto::verify(spec, &key, algorithm, &digest, &signature), Ok(()), "{spec}");
        assert_eq!(crypto::verify(spec, &key, algorithm, &other, &signature), Err(Error::Invalid), "{spec}");
        assert_eq!(crypto::verify(spec, &key, algorithm, &digest, b""), Err(Error::Invalid), "{spec}");
        assert_eq!(crypto::check("RSA_3072", &key), Err(Error::Invalid), "{spec}");
    }
}

#[test]
fn both_sides_agree_on_a_secret() {
    let spec = "ECC_NIST_P256";
    let first = crypto::generate(spec).unwrap();
    let second = crypto::generate(spec).unwrap();
    let secret = |key: &[u8], peer: &[u8]| crypto::agree(spec, key, &crypto::public_key(spec, peer).unwrap()).unwrap();
    assert_eq!(secret(&first, &second), secret(&second, &first));
    assert_eq!(crypto::agree(spec, &first, b"no key"), Err(Error::Invalid));
}

#[test]
fn a_secret_key_has_the_length_of_its_spec() {
    for (spec, min, max) in [
        ("SYMMETRIC_DEFAULT", 32, 32),
        ("HMAC_224", 28, 128),
        ("HMAC_256", 32, 128),
        ("HMAC_384", 48, 128),
        ("HMAC_512", 64, 128),
    ] {
        assert_eq!(crypto::generate(spec).unwrap().len(), min);
        for (length, is_valid) in [(min - 1, false), (min, true), (max, true), (max + 1, false)] {
            assert_eq!(crypto::check(spec, &vec![1; length]).is_ok(), is_valid, "{spec} {length}");
        }
    }
}
