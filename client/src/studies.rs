//! API methods for selections, attributes and tables.

use crate::{Client, ClientError, generated_requests, json_lines::read_until, search::with_fields};
use microtome_proto::{
    attributes::{AttributeChanges, SetAttributes},
    columns::{CorrectColumns, CorrectedColumns},
    page::PageQuery,
    search::MaterialSearch,
    selection::{Selection, SelectionOrder, SelectionPage},
    sheet::{AttachOptions, AttachReport, UndoReport, UndoSheet},
    table::{TableEnd, TableLine, TableQuery, TableRow},
    worklist::{MaterialsWithProgress, VerdictQuery},
};

impl Client {
    /// `GET /v1/selection`, in the order of the paths.
    ///
    /// # Errors
    /// A filter that cannot be read, or names an unknown column, is a `bad_request`.
    pub async fn selection(&self, selection: &Selection, query: &PageQuery) -> Result<SelectionPage, ClientError> {
        self.send_json(&with_fields(with_fields(generated_requests::list_selection(), selection), query)).await
    }

    /// Like [`Self::selection`], arranged as `order` says.
    ///
    /// # Errors
    /// As for [`Self::selection`].
    pub async fn arranged_selection(
        &self,
        selection: &Selection,
        order: &SelectionOrder,
        query: &PageQuery,
    ) -> Result<SelectionPage, ClientError> {
        let call = with_fields(with_fields(generated_requests::list_selection(), selection), order);
        self.send_json(&with_fields(call, query)).await
    }

    /// Like [`Self::search_slides`], within a selection.
    ///
    /// # Errors
    /// As for [`Self::selection`].
    pub async fn search_selection(
        &self,
        search: &MaterialSearch,
        verdict: VerdictQuery,
        selection: &Selection,
    ) -> Result<MaterialsWithProgress, ClientError> {
        let call = with_fields(with_fields(generated_requests::search_materials(), search), &verdict);
        self.send_json(&with_fields(call, selection)).await
    }

    /// `GET /v1/table`. `keep` gets each row, and `progress` the part that is done.
    ///
    /// # Errors
    /// As for [`Self::selection`], and those of `keep`. The rows so far are then no complete table.
    pub async fn table(
        &self,
        selection: &Selection,
        query: &TableQuery,
        mut keep: impl FnMut(TableRow) -> std::io::Result<()>,
        progress: impl Fn(f64),
    ) -> Result<TableEnd, ClientError> {
        let lines = self.stream(with_fields(with_fields(generated_requests::get_table(), selection), query)).await?;
        let server = lines.server().to_owned();
        read_until(lines, |line| {
            match serde_json::from_slice(line).map_err(|error| ClientError::protocol(&server, error.to_string()))? {
                TableLine::Row(row) => {
                    keep(row).map_err(|source| ClientError::Io { doing: "save the table".to_owned(), source })?;
                }
                TableLine::Progress(done) => progress(done),
                TableLine::End(end) => return Ok(Some(end)),
                TableLine::Problem(problem) => return Err(ClientError::Problem(problem)),
                _ => {}
            }
            Ok(None)
        })
        .await
    }

    /// `POST /v1/attributes/import` with a regular file. `progress` gets the step's name and the part of it that is done.
    ///
    /// # Errors
    /// A sheet that cannot be read, or leaves a doubt, is a `bad_request`.
    pub async fn attach_sheet(
        &self,
        file: &std::path::Path,
        selection: &Selection,
        options: &AttachOptions,
        progress: &(dyn Fn(&str, f64) + Sync),
    ) -> Result<AttachReport, ClientError> {
        // A refusal during the upload would look like a lost connection.
        let mut candidates = selection.clone();
        // Only the sheet tells which places will change.
        candidates.everywhere = Some(true);
        self.selection(&candidates, &PageQuery { limit: Some(1), cursor: None }).await?;
        self.import_file(
            with_fields(with_fields(generated_requests::attach_sheet(), selection), options),
            file,
            progress,
        )
        .await
    }

    /// `POST /v1/attributes/undo`.
    ///
    /// # Errors
    /// If there is no sheet to undo, that is `not_found`.
    pub async fn undo_sheet(&self, selection: &Selection, request: &UndoSheet) -> Result<UndoReport, ClientError> {
        self.send_json(&with_fields(generated_requests::undo_sheet(request)?, selection)).await
    }

    /// `POST /v1/columns`.
    ///
    /// # Errors
    /// An unknown column is a `bad_request`.
    pub async fn correct_columns(
        &self,
        selection: &Selection,
        request: &CorrectColumns,
    ) -> Result<CorrectedColumns, ClientError> {
        self.send_json(&with_fields(generated_requests::correct_columns(request)?, selection)).await
    }

    /// `POST /v1/attributes`.
    ///
    /// # Errors
    /// A name that cannot be set is a `bad_request`. Files that cannot be changed are part of the response.
    pub async fn set_attributes(&self, request: &SetAttributes) -> Result<AttributeChanges, ClientError> {
        self.send_json(&generated_requests::set_attributes(request)?).await
    }
}
