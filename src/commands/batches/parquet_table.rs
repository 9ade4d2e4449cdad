//! Writes rows of JSON values as a Parquet file.

use parquet::{
    basic::{LogicalType, Repetition, Type as PhysicalType},
    data_type::{BoolType, ByteArray, ByteArrayType, DataType, DoubleType, Int64Type},
    file::writer::{SerializedColumnWriter, SerializedFileWriter},
    schema::types::Type,
};
use serde_json::{Map, Value};
use std::{fs::File, path::Path, sync::Arc};

/// Each column gets the narrowest type that holds all its values. Text holds any.
pub(crate) fn write(path: &Path, names: &[String], rows: &[Map<String, Value>]) -> anyhow::Result<()> {
    let cells =
        |name: &String| -> Vec<_> { rows.iter().map(|row| row.get(name).filter(|cell| !cell.is_null())).collect() };
    let mut fields = Vec::new();
    for name in names {
        let physical = column_type(&cells(name));
        let field = Type::primitive_type_builder(name, physical).with_repetition(Repetition::OPTIONAL);
        fields.push(Arc::new(
            field.with_logical_type((physical == PhysicalType::BYTE_ARRAY).then_some(LogicalType::String)).build()?,
        ));
    }
    let schema = Arc::new(Type::group_type_builder("results").with_fields(fields).build()?);
    let mut file = SerializedFileWriter::new(File::create(path)?, schema, Arc::default())?;
    let mut group = file.next_row_group()?;
    for cells in names.iter().map(cells) {
        let Some(column) = group.next_column()? else { break };
        match column_type(&cells) {
            PhysicalType::BOOLEAN => write_column::<BoolType>(column, &cells, Value::as_bool),
            PhysicalType::INT64 => write_column::<Int64Type>(column, &cells, Value::as_i64),
            PhysicalType::DOUBLE => write_column::<DoubleType>(column, &cells, Value::as_f64),
            _ => write_column::<ByteArrayType>(column, &cells, |cell| {
                Some(ByteArray::from(cell.as_str().map_or_else(|| cell.to_string(), str::to_owned).into_bytes()))
            }),
        }?;
    }
    group.close()?;
    file.close()?;
    Ok(())
}

fn column_type(cells: &[Option<&Value>]) -> PhysicalType {
    let all =
        |test: fn(&Value) -> bool| cells.iter().any(Option::is_some) && cells.iter().flatten().all(|cell| test(cell));
    if all(Value::is_boolean) {
        PhysicalType::BOOLEAN
    } else if all(Value::is_i64) {
        PhysicalType::INT64
    } else if all(Value::is_number) {
        PhysicalType::DOUBLE
    } else {
        PhysicalType::BYTE_ARRAY
    }
}

fn write_column<T: DataType>(
    mut column: SerializedColumnWriter<'_>,
    cells: &[Option<&Value>],
    convert: impl Fn(&Value) -> Option<T::T>,
) -> parquet::errors::Result<()> {
    let values: Vec<_> = cells.iter().flatten().filter_map(|cell| convert(cell)).collect();
    let is_present: Vec<_> = cells.iter().map(|cell| i16::from(cell.is_some())).collect();
    column.typed::<T>().write_batch(&values, Some(&is_present), None)?;
    column.close()
}
