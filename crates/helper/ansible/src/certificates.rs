//! Keys, certificates and their requests.

pub(crate) mod crypto;
pub mod get_certificate;
pub mod openssh_keypair;
pub mod openssl_csr;
pub mod openssl_csr_info;
pub mod openssl_csr_pipe;
pub mod openssl_dhparam;
pub mod openssl_pkcs12;
pub mod openssl_privatekey;
pub mod openssl_privatekey_info;
pub mod openssl_privatekey_pipe;
pub mod openssl_publickey;
pub mod openssl_publickey_info;
pub mod x509_certificate;
pub mod x509_certificate_info;
pub mod x509_certificate_pipe;
pub mod x509_crl;
pub mod x509_crl_info;
