//! Keys, certificates and their requests.

pub(crate) mod crypto;
pub mod openssl_csr;
pub mod openssl_csr_pipe;
pub mod openssl_privatekey;
pub mod openssl_privatekey_info;
pub mod x509_certificate;
pub mod x509_certificate_info;
pub mod x509_certificate_pipe;
