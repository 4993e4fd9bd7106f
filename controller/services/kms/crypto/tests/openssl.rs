//! Keys, signatures and ciphertexts have the standard formats. The expected bytes come from OpenSSL.

use drydock_crypto as crypto;
use drydock_crypto::Error;

const MESSAGE: &[u8] = b"twenty bytes of text";

fn vector(name: &str) -> Vec<u8> {
    let prefix = format!("{name} ");
    let digits = include_str!("openssl.txt").lines().find_map(|line| line.strip_prefix(&prefix)).unwrap();
    (0..digits.len()).step_by(2).map(|start| u8::from_str_radix(&digits[start..start + 2], 16).unwrap()).collect()
}

#[test]
fn a_private_key_fits_only_its_spec_and_yields_its_public_key() {
    let specs = ["RSA_2048", "ECC_NIST_P256", "ECC_NIST_P384", "ECC_NIST_P521", "ECC_SECG_P256K1"];
    for spec in specs {
        let key = vector(spec);
        assert_eq!(crypto::public_key(spec, &key), Ok(vector(&format!("{spec}/public"))));
        for candidate in specs {
            assert_eq!(crypto::check(candidate, &key).is_ok(), candidate == spec, "{spec} as {candidate}");
        }
        assert_eq!(crypto::check("RSA_4096", &key), Err(Error::Invalid));
    }
}

#[test]
fn signatures_of_both_libraries_verify() {
    for (spec, algorithm) in [
        ("RSA_2048", "RSASSA_PSS_SHA_256"),
        ("RSA_2048", "RSASSA_PSS_SHA_384"),
        ("RSA_2048", "RSASSA_PSS_SHA_512"),
        ("RSA_2048", "RSASSA_PKCS1_V1_5_SHA_256"),
        ("RSA_2048", "RSASSA_PKCS1_V1_5_SHA_384"),
        ("RSA_2048", "RSASSA_PKCS1_V1_5_SHA_512"),
        ("ECC_NIST_P256", "ECDSA_SHA_256"),
        ("ECC_NIST_P384", "ECDSA_SHA_384"),
        ("ECC_NIST_P521", "ECDSA_SHA_512"),
        ("ECC_SECG_P256K1", "ECDSA_SHA_256"),
    ] {
        let key = vector(spec);
        let digest = crypto::digest(algorithm, MESSAGE).unwrap();
        let new_signature = crypto::sign(spec, &key, algorithm, &digest).unwrap();
        for signature in [new_signature, vector(&format!("{spec}/{algorithm}"))] {
            assert_eq!(crypto::verify(spec, &key, algorithm, &digest, &signature), Ok(()), "{spec} {algorithm}");
        }
    }
}

#[test]
fn rsa_encrypts_up_to_the_limit_of_its_padding() {
    let key = vector("RSA_2048");
    for (algorithm, max) in [("RSAES_OAEP_SHA_1", 214), ("RSAES_OAEP_SHA_256", 190)] {
        let plaintext = vec![7; max];
        let ciphertext = crypto::rsa_encrypt(&key, algorithm, &plaintext).unwrap();
        assert_eq!(crypto::rsa_decrypt(&key, algorithm, &ciphertext), Ok(plaintext));
        assert_eq!(crypto::rsa_encrypt(&key, algorithm, &vec![7; max + 1]), Err(Error::Invalid));
    }
}

#[test]
fn material_unwraps_only_if_it_is_complete_and_well_formed() {
    let key = vector("RSA_2048");
    for algorithm in ["RSAES_OAEP_SHA_1", "RSAES_OAEP_SHA_256", "RSA_AES_KEY_WRAP_SHA_1", "RSA_AES_KEY_WRAP_SHA_256"] {
        let mut ciphertext = vector(algorithm);
        assert_eq!(crypto::unwrap_material(&key, algorithm, &ciphertext).unwrap(), MESSAGE);
        ciphertext.pop();
        assert_eq!(crypto::unwrap_material(&key, algorithm, &ciphertext), Err(Error::Invalid));
    }
    for fault in ["wrong-mark", "nonzero-padding", "long-padding", "long-length"] {
        let result = crypto::unwrap_material(&key, "RSA_AES_KEY_WRAP_SHA_256", &vector(fault));
        assert_eq!(result, Err(Error::Invalid), "{fault}");
    }
}

#[test]
fn shared_secrets_are_those_of_openssl() {
    for spec in ["ECC_NIST_P256", "ECC_NIST_P384", "ECC_NIST_P521"] {
        let peer = vector(&format!("{spec}/peer"));
        assert_eq!(crypto::agree(spec, &vector(spec), &peer), Ok(vector(&format!("{spec}/secret"))));
    }
}

#[test]
fn a_mac_holds_only_for_its_message() {
    for algorithm in ["HMAC_SHA_224", "HMAC_SHA_256", "HMAC_SHA_384", "HMAC_SHA_512"] {
        let mac = vector(algorithm);
        assert_eq!(crypto::verify_mac(b"key", algorithm, MESSAGE, &mac), Ok(()));
        assert_eq!(crypto::verify_mac(b"key", algorithm, b"other text", &mac), Err(Error::Invalid));
    }
}
