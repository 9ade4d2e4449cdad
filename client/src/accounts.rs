//! API methods for logins, users, teams and cases.

use crate::{Client, ClientError, generated_requests};
use microtome_proto::{
    CaseId, InvitationId, MaterialId, SessionId, TeamId, UserId,
    account::{
        AcceptInvitation, AuditEntry, Case, ChangePassword, Confidential, CreateAccessToken, CreateCase,
        CreateInvitation, CreateTeam, CreateUser, CreatedAccessToken, CreatedInvitation, ForgottenPassword, FoundUser,
        Invitation, LoggedIn, Login, Me, PatchCase, PatchCaseStatus, PatchMe, PatchTeam, PatchUser, PutMember, Refresh,
        Register, RegisterByMail, Registration, ResetPassword, Revoke, Session, Team, TeamRole, User,
    },
    material::Material,
    page::{Page, PageQuery},
    provider_login::{DeviceLogin, FinishLogin, LoginOptions},
    token::{CreateToken, IssuedTicket},
};

impl Client {
    /// `GET /v1/login/options`.
    ///
    /// # Errors
    /// Error codes include `conflict`.
    pub async fn login_options(&self) -> Result<LoginOptions, ClientError> {
        self.send_json(&generated_requests::show_login_options()).await
    }

    /// `POST /v1/login/provider/device`.
    ///
    /// # Errors
    /// Error codes include `conflict`.
    pub async fn start_device_login(&self) -> Result<DeviceLogin, ClientError> {
        self.send_json(&generated_requests::start_device_login().once()).await
    }

    /// `POST /v1/login/provider`.
    ///
    /// # Errors
    /// Error codes include `conflict`.
    pub async fn finish_provider_login(&self, login: &FinishLogin) -> Result<Option<LoggedIn>, ClientError> {
        self.send_json(&generated_requests::finish_provider_login(login)?.once()).await
    }

    /// `POST /v1/login`. Not retried, because failed attempts are rate-limited.
    ///
    /// # Errors
    /// Error codes include `wrong_login` and `too_many_requests`.
    pub async fn log_in(&self, name: &str, password: &str) -> Result<LoggedIn, ClientError> {
        let login = Login { name: name.to_owned(), password: Confidential(password.to_owned()) };
        self.send_json(&generated_requests::login(&login)?.once()).await
    }

    /// `POST /v1/login/refresh`.
    ///
    /// # Errors
    /// `unauthorized` or `token_revoked` if the user must log in again.
    pub async fn refresh_login(&self, refresh_token: &Confidential) -> Result<LoggedIn, ClientError> {
        self.send_json(&generated_requests::refresh_login(&Refresh { refresh_token: refresh_token.clone() })?).await
    }

    /// `POST /v1/logout`.
    ///
    /// # Errors
    /// `conflict` if the token does not belong to a session.
    pub async fn log_out(&self) -> Result<(), ClientError> {
        self.send(&generated_requests::logout()).await.map(|_| ())
    }

    /// `GET /v1/me`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn me(&self) -> Result<Me, ClientError> {
        self.send_json(&generated_requests::show_me()).await
    }

    /// `PUT /v1/me/password`. Not retried, because failed attempts are rate-limited.
    ///
    /// # Errors
    /// Error codes include `wrong_login`.
    pub async fn change_password(&self, old: &str, new: &str) -> Result<(), ClientError> {
        let change = ChangePassword { old: Confidential(old.to_owned()), new: Confidential(new.to_owned()) };
        self.send(&generated_requests::change_password(&change)?.once()).await.map(|_| ())
    }

    /// `GET /v1/register`: how people get an account.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn registration(&self) -> Result<Registration, ClientError> {
        self.send_json(&generated_requests::show_registration()).await
    }

    /// `POST /v1/register`: creates an account for the caller. Not retried, because requests are rate-limited.
    ///
    /// # Errors
    /// `forbidden` if an invitation is required, `conflict` if the name is taken.
    pub async fn register_account(&self, request: &Register) -> Result<(), ClientError> {
        self.send(&generated_requests::register(request)?.once()).await.map(|_| ())
    }

    /// `POST /v1/register/mail`: requests a registration link by e-mail.
    ///
    /// # Errors
    /// `forbidden` if the address may not register.
    pub async fn register_by_mail(&self, email: &str) -> Result<(), ClientError> {
        let request = RegisterByMail { email: email.to_owned() };
        self.send(&generated_requests::register_by_mail(&request)?.once()).await.map(|_| ())
    }

    /// `POST /v1/login/forgotten`: sends a password reset link if the user exists.
    ///
    /// # Errors
    /// `conflict` if no e-mail can be sent.
    pub async fn forgot_password(&self, user: &str) -> Result<(), ClientError> {
        let request = ForgottenPassword { user: user.to_owned() };
        self.send(&generated_requests::forgotten_password(&request)?.once()).await.map(|_| ())
    }

    /// `POST /v1/login/reset`: sets a new password using the token from a reset link.
    ///
    /// # Errors
    /// Error codes include `token_expired` and `token_revoked`.
    pub async fn reset_password(&self, token: &str, password: &str) -> Result<(), ClientError> {
        let request =
            ResetPassword { token: Confidential(token.to_owned()), password: Confidential(password.to_owned()) };
        self.send(&generated_requests::reset_password(&request)?.once()).await.map(|_| ())
    }

    /// `PATCH /v1/me`.
    ///
    /// # Errors
    /// Error codes include `wrong_login`.
    pub async fn patch_me(&self, patch: &PatchMe) -> Result<User, ClientError> {
        self.send_json(&generated_requests::update_me(patch)?.once()).await
    }

    /// `GET /v1/people`: searches for users by a part of their name.
    ///
    /// # Errors
    /// `forbidden` if the caller does not administer a team.
    pub async fn find_people(&self, text: &str) -> Result<Page<FoundUser>, ClientError> {
        self.send_json(&generated_requests::find_people().query("q", Some(text))).await
    }

    /// Fetches a page of `GET /v1/invitations`, for one team or all teams that the caller administers.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn invitations(&self, team: Option<&TeamId>, query: &PageQuery) -> Result<Page<Invitation>, ClientError> {
        let call = generated_requests::list_invitations().query("team", team);
        self.page(call, query).await
    }

    /// `POST /v1/invitations`. Each server is tried once, because requests are rate-limited.
    ///
    /// # Errors
    /// Error codes include `forbidden` and `conflict`.
    pub async fn invite(&self, request: &CreateInvitation) -> Result<CreatedInvitation, ClientError> {
        self.send_json(&generated_requests::create_invitation(request)?.idempotent().once()).await
    }

    /// `DELETE /v1/invitations/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn revoke_invitation(&self, id: &InvitationId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::delete_invitation(id)).await
    }

    /// `POST /v1/invitations/accept`.
    ///
    /// # Errors
    /// `not_found` if the invitation is no longer valid.
    pub async fn accept_invitation(&self, token: &str) -> Result<Team, ClientError> {
        let request = AcceptInvitation { token: Confidential(token.to_owned()) };
        self.send_json(&generated_requests::accept_invitation(&request)?.once()).await
    }

    /// Fetches a page of the users who have been inactive for `unused_for_s` seconds.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn unused_users(&self, unused_for_s: u64, query: &PageQuery) -> Result<Page<User>, ClientError> {
        let call = generated_requests::list_users().query("unused_for_s", Some(unused_for_s));
        self.page(call, query).await
    }

    /// `DELETE /v1/users/{id}?materials=true`: disables the user, deletes their files, then deletes the user.
    ///
    /// # Errors
    /// Error codes include `not_found` and `conflict`.
    pub async fn delete_user_with_materials(&self, id: &UserId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::delete_user(id).query("materials", Some(true))).await
    }

    /// Fetches a page of `GET /v1/users`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn users(&self, query: &PageQuery) -> Result<Page<User>, ClientError> {
        self.page(generated_requests::list_users(), query).await
    }

    /// `POST /v1/users`.
    ///
    /// # Errors
    /// `conflict` if the name is taken.
    pub async fn create_user(&self, request: &CreateUser) -> Result<User, ClientError> {
        self.send_json(&generated_requests::create_user(request)?.idempotent()).await
    }

    /// `PATCH /v1/users/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found` and `conflict`.
    pub async fn patch_user(&self, id: &UserId, patch: &PatchUser) -> Result<User, ClientError> {
        self.send_json(&generated_requests::update_user(id, patch)?).await
    }

    /// `DELETE /v1/users/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found` and `conflict`.
    pub async fn delete_user(&self, id: &UserId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::delete_user(id)).await
    }

    /// `POST /v1/users/{id}/tokens`: creates a token for a service account. The token cannot be retrieved later.
    ///
    /// # Errors
    /// `conflict` if the user is not a service account.
    pub async fn create_access_token(
        &self,
        id: &UserId,
        request: &CreateAccessToken,
    ) -> Result<CreatedAccessToken, ClientError> {
        self.send_json(&generated_requests::create_user_token(id, request)?.idempotent()).await
    }

    /// Fetches a page of `GET /v1/users/{id}/sessions`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn sessions(&self, id: &UserId, query: &PageQuery) -> Result<Page<Session>, ClientError> {
        self.page(generated_requests::list_sessions(id), query).await
    }

    /// `GET /v1/users/{id}/leftovers`.
    pub async fn leftovers(&self, id: &UserId) -> Result<Vec<microtome_proto::grant::Leftover>, ClientError> {
        self.send_json(&generated_requests::list_leftovers(id)).await
    }

    /// `DELETE /v1/users/{id}/sessions/{session}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn end_session(&self, id: &UserId, session: &SessionId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::end_session(id, session)).await
    }

    /// `POST /v1/materials/{id}/tokens`: makes a ticket that reads one material.
    ///
    /// # Errors
    /// `forbidden` if the request names a user, and the caller may make no tickets for others.
    pub async fn create_ticket(&self, id: &MaterialId, request: &CreateToken) -> Result<IssuedTicket, ClientError> {
        self.send_json(&generated_requests::create_material_token(id, request)?.idempotent()).await
    }

    /// `POST /v1/tokens/revoke`.
    ///
    /// # Errors
    /// `bad_request` if the cluster did not issue the token, `forbidden` if it belongs to another user.
    pub async fn revoke_token(&self, token: &str) -> Result<(), ClientError> {
        self.send(&generated_requests::revoke_token(&Revoke { token: Confidential(token.to_owned()) })?)
            .await
            .map(|_| ())
    }

    /// Fetches a page of `GET /v1/teams`.
    ///
    /// # Errors
    /// Fails if no server is reachable.
    pub async fn teams(&self, query: &PageQuery) -> Result<Page<Team>, ClientError> {
        self.page(generated_requests::list_teams(), query).await
    }

    /// `GET /v1/teams/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn team(&self, id: &TeamId) -> Result<Team, ClientError> {
        self.send_json(&generated_requests::show_team(id)).await
    }

    /// `POST /v1/teams`.
    ///
    /// # Errors
    /// Error codes include `bad_request`.
    pub async fn create_team(&self, request: &CreateTeam) -> Result<Team, ClientError> {
        self.send_json(&generated_requests::create_team(request)?.idempotent()).await
    }

    /// `PATCH /v1/teams/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found` and `forbidden`.
    pub async fn patch_team(&self, id: &TeamId, patch: &PatchTeam) -> Result<Team, ClientError> {
        self.send_json(&generated_requests::update_team(id, patch)?).await
    }

    /// `DELETE /v1/teams/{id}`.
    ///
    /// # Errors
    /// `conflict` if it has cases.
    pub async fn delete_team(&self, id: &TeamId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::delete_team(id)).await
    }

    /// `PUT /v1/teams/{id}/members/{user}`. `user` is an ID or a name.
    ///
    /// # Errors
    /// `conflict` if the team would have no administrator.
    pub async fn put_member(&self, team: &TeamId, user: &str, role: TeamRole) -> Result<Team, ClientError> {
        self.send_json(&generated_requests::set_member(team, user, &PutMember { role })?).await
    }

    /// `DELETE /v1/teams/{id}/members/{user}`. `user` is an ID or a name.
    ///
    /// # Errors
    /// `conflict` if the team would have no administrator.
    pub async fn remove_member(&self, team: &TeamId, user: &str) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::remove_member(team, user)).await
    }

    /// Fetches a page of `GET /v1/cases`, for one team or all of the caller's teams.
    ///
    /// # Errors
    /// `not_found` if the caller is not a member of the team.
    pub async fn cases(&self, team: Option<&TeamId>, query: &PageQuery) -> Result<Page<Case>, ClientError> {
        let call = generated_requests::list_cases().query("team", team);
        self.page(call, query).await
    }

    /// `GET /v1/cases/{id}`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn case(&self, id: &CaseId) -> Result<Case, ClientError> {
        self.send_json(&generated_requests::show_case(id)).await
    }

    /// `POST /v1/cases`.
    ///
    /// # Errors
    /// `not_found` if the caller is not a member of the team.
    pub async fn create_case(&self, request: &CreateCase) -> Result<Case, ClientError> {
        self.send_json(&generated_requests::create_case(request)?.idempotent()).await
    }

    /// `PATCH /v1/cases/{id}`.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn patch_case(&self, id: &CaseId, patch: &PatchCase) -> Result<Case, ClientError> {
        self.send_json(&generated_requests::update_case(id, patch)?).await
    }

    /// `PATCH /v1/cases/{id}/status`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn set_case_status(&self, id: &CaseId, patch: &PatchCaseStatus) -> Result<(), ClientError> {
        self.send(&generated_requests::set_case_status(id, patch)?).await.map(drop)
    }

    /// `DELETE /v1/cases/{id}`, with all its materials.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn delete_case(&self, id: &CaseId) -> Result<(), ClientError> {
        self.send_delete(&generated_requests::delete_case(id)).await
    }

    /// Fetches a page of `GET /v1/cases/{id}/materials`.
    ///
    /// # Errors
    /// Error codes include `not_found`.
    pub async fn materials_of_case(&self, id: &CaseId, query: &PageQuery) -> Result<Page<Material>, ClientError> {
        self.page(generated_requests::list_materials_of_case(id), query).await
    }

    /// Fetches a page of `GET /v1/audit`.
    ///
    /// # Errors
    /// Error codes include `forbidden`.
    pub async fn audit(&self, query: &PageQuery) -> Result<Page<AuditEntry>, ClientError> {
        self.page(generated_requests::list_audit(), query).await
    }
}
