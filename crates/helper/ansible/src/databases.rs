//! PostgreSQL and MySQL.

pub mod mysql;
pub mod mysql_db;
pub mod mysql_query;
pub mod mysql_user;
pub mod postgresql_db;
pub mod postgresql_ext;
pub mod postgresql_info;
pub mod postgresql_ping;
pub mod postgresql_privs;
pub mod postgresql_query;
pub mod postgresql_user;
pub mod psql;
pub mod sql;
