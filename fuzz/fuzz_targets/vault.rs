//! Vaults: no text causes a panic, and a vault that was changed cannot be decrypted.
#![no_main]

use libfuzzer_sys::fuzz_target;
use quorate_vault::{VaultPassword, VaultSecrets, decrypt, is_vault, vault_id};

fuzz_target!(|text: &str| {
    let _is = is_vault(text);
    let _id = vault_id(text);
    let mut secrets = VaultSecrets::new();
    secrets.push("default", VaultPassword::new(b"password").expect("not empty"));
    if let Ok(plain) = decrypt(text, &secrets) {
        // only the seeds are vaults with this password, and their signature covers every byte
        assert_eq!(plain.as_slice(), b"seed\n", "a forged vault opened");
    }
});
