//! Writes rows of JSON values as a Parquet file.

use crate::commands::table::SpooledTable;
use microtome_proto::{
    columns::{moment, truth},
    table::{ColumnKind, TableColumn},
};
use parquet::{
    basic::{LogicalType, Repetition, TimeUnit, Type as PhysicalType},
    data_type::{BoolType, ByteArray, ByteArrayType, DataType, DoubleType, Int64Type},
    file::{
        properties::WriterProperties,
        writer::{SerializedColumnWriter, SerializedFileWriter},
    },
    schema::types::Type,
};
use serde_json::Value;
use std::{fs::File, path::Path, sync::Arc};

/// Bounds the memory.
const GROUP_CELLS_MAX: usize = 2_000_000;

pub(super) fn write(path: &Path, table: &SpooledTable) -> anyhow::Result<()> {
    let mut fields = Vec::new();
    for column in &table.columns {
        let field =
            |physical| Type::primitive_type_builder(&column.title, physical).with_repetition(Repetition::OPTIONAL);
        let field = match column.kind {
            ColumnKind::Boolean => field(PhysicalType::BOOLEAN),
            ColumnKind::Integer => field(PhysicalType::INT64),
            ColumnKind::Number => field(PhysicalType::DOUBLE),
            ColumnKind::Date => {
                field(PhysicalType::INT64).with_logical_type(Some(LogicalType::timestamp(false, TimeUnit::MILLIS)))
            }
            _ => field(PhysicalType::BYTE_ARRAY).with_logical_type(Some(LogicalType::String)),
        };
        fields.push(Arc::new(field.build()?));
    }
    let schema = Arc::new(Type::group_type_builder("results").with_fields(fields).build()?);
    // fastparquet cannot read the empty dictionary of a column without values.
    let properties = WriterProperties::builder().set_dictionary_enabled(false).build();
    let mut file = SerializedFileWriter::new(File::create(path)?, schema, Arc::new(properties))?;
    let mut rest = table.rows().peekable();
    while rest.peek().is_some() {
        let rows: Vec<_> = rest.by_ref().take(GROUP_CELLS_MAX / table.columns.len()).collect::<Result<_, _>>()?;
        let mut group = file.next_row_group()?;
        for (position, TableColumn { kind, .. }) in table.columns.iter().enumerate() {
            let Some(column) = group.next_column()? else { break };
            let cells: Vec<_> = rows.iter().map(|row| row.get(position).filter(|cell| !cell.is_null())).collect();
            match kind {
                ColumnKind::Boolean => write_column::<BoolType>(column, &cells, |cell| truth(&text_of(cell))),
                ColumnKind::Date => write_column::<Int64Type>(column, &cells, |cell| milliseconds(&text_of(cell))),
                ColumnKind::Integer => write_column::<Int64Type>(column, &cells, |cell| text_of(cell).parse().ok()),
                ColumnKind::Number => write_column::<DoubleType>(column, &cells, |cell| text_of(cell).parse().ok()),
                _ => write_column::<ByteArrayType>(column, &cells, |cell| {
                    Some(ByteArray::from(text_of(cell).into_bytes()))
                }),
            }?;
        }
        group.close()?;
    }
    file.close()?;
    Ok(())
}

fn text_of(cell: &Value) -> String {
    cell.as_str().map_or_else(|| cell.to_string(), str::to_owned)
}

/// Since 1970, on a clock without a zone.
fn milliseconds(text: &str) -> Option<i64> {
    moment(text)?.duration_since(moment("1970-01-01")?).as_millis().try_into().ok()
}

fn write_column<T: DataType>(
    mut column: SerializedColumnWriter<'_>,
    cells: &[Option<&Value>],
    convert: impl Fn(&Value) -> Option<T::T>,
) -> parquet::errors::Result<()> {
    let converted: Vec<_> = cells.iter().map(|cell| cell.and_then(&convert)).collect();
    let is_present: Vec<_> = converted.iter().map(|cell| i16::from(cell.is_some())).collect();
    let values: Vec<_> = converted.into_iter().flatten().collect();
    column.typed::<T>().write_batch(&values, Some(&is_present), None)?;
    column.close()
}
