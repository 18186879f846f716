//! etcd's users, roles and permissions, and the switch that enables authentication.
//!
//! Calls are idempotent as far as etcd's answers allow it: if something exists already, or was deleted already, the
//! result is [`OperationResult::Already`]. Enabling authentication in the wrong order locks out all users. The right order: create
//! `root`, grant it the role `root`, log in as `root` once, then call [`MemberClient::auth_enable`].

use quorate_planner::Release;
use tonic::codegen::http::uri::PathAndQuery;
use zeroize::Zeroizing;

pub use etcd_client::{Permission, PermissionType};

use crate::client::MemberClient;
use crate::error::{Answer, EtcdError};
use crate::ops::{OperationResult, done_if};

/// Whether authentication is on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthState {
    /// Requests need a user.
    Enabled,
    /// All requests are allowed.
    Disabled,
}

/// The request `AuthStatus`, which the client library lacks.
#[derive(Clone, PartialEq, prost::Message)]
struct AuthStatusRequest {}

/// Only field 2 is needed: field 1 is the header, and field 3 the revision.
#[derive(Clone, PartialEq, prost::Message)]
struct AuthStatusResponse {
    #[prost(bool, tag = "2")]
    enabled: bool,
}

impl MemberClient {
    /// Returns whether authentication is on. Works with and without a login, on every release.
    pub async fn auth_status(&self) -> Result<AuthState, EtcdError> {
        self.auth_status_with(None).await
    }

    /// The same, with one request less if the member's `version` is known.
    pub async fn auth_status_with(&self, version: Option<&str>) -> Result<AuthState, EtcdError> {
        match self.ask_auth_status(version).await {
            // the request was refused because of missing permissions, so authentication is on
            Err(EtcdError::Says {
                answer:
                    Answer::UserNameEmpty | Answer::UserNotFound | Answer::PermissionDenied | Answer::InvalidToken,
            }) => Ok(AuthState::Enabled),
            state => state,
        }
    }

    /// `AuthStatus` goes through the log, and a member of 3.4 crashes at that entry, also at each later start. So it is
    /// sent only to releases that cannot be in one cluster with 3.4.
    async fn ask_auth_status(&self, version: Option<&str>) -> Result<AuthState, EtcdError> {
        let release = match version {
            Some(version) => Release::parse(version),
            None => Release::parse(&self.status().await?.version),
        };
        if release.is_none_or(|release| release.minor < 6) {
            return self.auth_status_by_login().await;
        }
        Ok(if self.query_auth_status().await? { AuthState::Enabled } else { AuthState::Disabled })
    }

    async fn query_auth_status(&self) -> Result<bool, EtcdError> {
        let address = self.endpoint().address();
        let call = "AuthStatus";
        let mut grpc = tonic::client::Grpc::new(self.channel());
        let request = async {
            grpc.ready().await.map_err(etcd_client::Error::TransportError)?;
            let path = PathAndQuery::from_static("/etcdserverpb.Auth/AuthStatus");
            let codec: tonic_prost::ProstCodec<AuthStatusRequest, AuthStatusResponse> =
                tonic_prost::ProstCodec::default();
            let answer = grpc.unary(tonic::Request::new(AuthStatusRequest {}), path, codec).await;
            answer.map_err(etcd_client::Error::GRpcStatus)
        };
        match tokio::time::timeout(self.deadlines().status, request).await {
            Ok(Ok(answer)) => Ok(answer.into_inner().enabled),
            Ok(Err(error)) => Err(EtcdError::from_client(call, address, &error)),
            Err(_elapsed) => Err(EtcdError::Unknown { call, why: "no answer".to_owned() }),
        }
    }

    /// A login with a user that does not exist has different errors with
    /// authentication on and off.
    async fn auth_status_by_login(&self) -> Result<AuthState, EtcdError> {
        let mut auth = self.raw().auth_client();
        let login = auth.authenticate("quorate-asks-whether-auth-is-on".to_owned(), "-".to_owned());
        match self.call("Authenticate", self.deadlines().read, login).await {
            Err(error) if error.is_answer(&Answer::AuthNotEnabled) => Ok(AuthState::Disabled),
            Ok(_) => Ok(AuthState::Enabled),
            Err(error) if error.is_answer(&Answer::AuthFailed) => Ok(AuthState::Enabled),
            Err(error) => Err(error),
        }
    }

    /// Checks a user's password.
    pub async fn authenticate(&self, user: &str, password: &Zeroizing<String>) -> Result<(), EtcdError> {
        let mut auth = self.raw().auth_client();
        let login = auth.authenticate(user.to_owned(), password.as_str().to_owned());
        self.call("Authenticate", self.deadlines().write, login).await.map(drop)
    }

    /// Enables authentication. Needs the user `root` with the role `root`.
    pub async fn auth_enable(&self) -> Result<(), EtcdError> {
        let mut client = self.raw();
        self.call("AuthEnable", self.deadlines().write, client.auth_enable()).await.map(drop)
    }

    /// Disables authentication. Needs the role `root`.
    pub async fn auth_disable(&self) -> Result<(), EtcdError> {
        let mut client = self.raw();
        self.call("AuthDisable", self.deadlines().write, client.auth_disable()).await.map(drop)
    }

    /// Returns the names of all users.
    pub async fn users(&self) -> Result<Vec<String>, EtcdError> {
        let mut client = self.raw();
        let answer = self.call("UserList", self.deadlines().write, client.user_list()).await?;
        Ok(answer.users().to_vec())
    }

    /// Returns a user's roles, or `None` if the user does not exist.
    pub async fn user(&self, name: &str) -> Result<Option<Vec<String>>, EtcdError> {
        let mut client = self.raw();
        match self.call("UserGet", self.deadlines().write, client.user_get(name)).await {
            Ok(answer) => Ok(Some(answer.roles().to_vec())),
            Err(error) if error.is_answer(&Answer::UserNotFound) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Creates a user. Without a password, the user can log in only by client certificate. An existing user is not
    /// changed.
    pub async fn user_add(
        &self,
        name: &str,
        password: Option<&Zeroizing<String>>,
    ) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let options = password.is_none().then(|| etcd_client::UserAddOptions::new().with_no_pwd());
        let add = client.user_add(name, password.map_or("", |secret| secret.as_str()), options);
        done_if(self.call("UserAdd", self.deadlines().write, add).await, &Answer::UserExists)
    }

    /// Deletes a user.
    pub async fn user_delete(&self, name: &str) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let delete = client.user_delete(name);
        done_if(self.call("UserDelete", self.deadlines().write, delete).await, &Answer::UserNotFound)
    }

    /// Sets a user's password.
    pub async fn user_password(&self, name: &str, password: &Zeroizing<String>) -> Result<(), EtcdError> {
        let mut client = self.raw();
        let change = client.user_change_password(name, password.as_str());
        self.call("UserChangePassword", self.deadlines().write, change).await.map(drop)
    }

    /// Grants a role to a user.
    pub async fn user_grant(&self, name: &str, role: &str) -> Result<OperationResult, EtcdError> {
        if self.user(name).await?.is_some_and(|roles| roles.iter().any(|has| has == role)) {
            return Ok(OperationResult::Already);
        }
        let mut client = self.raw();
        let grant = client.user_grant_role(name, role);
        self.call("UserGrantRole", self.deadlines().write, grant).await.map(|_| OperationResult::Now)
    }

    /// Revokes a role from a user.
    pub async fn user_revoke(&self, name: &str, role: &str) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let revoke = client.user_revoke_role(name, role);
        done_if(self.call("UserRevokeRole", self.deadlines().write, revoke).await, &Answer::RoleNotGranted)
    }

    /// Returns a role's permissions, or `None` if the role does not exist.
    pub async fn role(&self, name: &str) -> Result<Option<Vec<Permission>>, EtcdError> {
        let mut client = self.raw();
        match self.call("RoleGet", self.deadlines().write, client.role_get(name)).await {
            Ok(answer) => Ok(Some(answer.permissions())),
            Err(error) if error.is_answer(&Answer::RoleNotFound) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Creates a role.
    pub async fn role_add(&self, name: &str) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let add = client.role_add(name);
        done_if(self.call("RoleAdd", self.deadlines().write, add).await, &Answer::RoleExists)
    }

    /// Deletes a role.
    pub async fn role_delete(&self, name: &str) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let delete = client.role_delete(name);
        done_if(self.call("RoleDelete", self.deadlines().write, delete).await, &Answer::RoleNotFound)
    }

    /// Grants a role the permission to read or write keys.
    pub async fn role_permit(&self, name: &str, permission: Permission) -> Result<(), EtcdError> {
        let mut client = self.raw();
        let permit = client.role_grant_permission(name, permission);
        self.call("RoleGrantPermission", self.deadlines().write, permit).await.map(drop)
    }

    /// Revokes a permission, which is identified by its exact key and range end.
    pub async fn role_forbid(
        &self,
        name: &str,
        key: &[u8],
        range_end: &[u8],
    ) -> Result<OperationResult, EtcdError> {
        let mut client = self.raw();
        let options = (!range_end.is_empty())
            .then(|| etcd_client::RoleRevokePermissionOptions::new().with_range_end(range_end));
        let forbid = client.role_revoke_permission(name, key, options);
        let result = self.call("RoleRevokePermission", self.deadlines().write, forbid).await;
        done_if(result, &Answer::PermissionNotGranted)
    }
}
