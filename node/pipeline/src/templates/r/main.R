# Summarises the numeric columns of a table.

run <- jsonlite::read_json("/inputs/run.json")
path <- run$inputs[[1]]$path

# Spreadsheets that write a decimal comma separate columns with semicolons.
header <- readLines(path, n = 1)
separator <- if (grepl("\t", header)) "\t" else if (grepl(";", header)) ";" else ","
decimal <- if (separator != "," && any(grepl("[0-9],[0-9]", readLines(path)))) "," else "."
table <- read.csv(path, sep = separator, dec = decimal, fileEncoding = "UTF-8-BOM")

numbers <- Filter(is.numeric, table)
if (length(numbers) == 0) stop("the table has no numeric column")
of_each <- function(statistic) signif(sapply(numbers, statistic, na.rm = TRUE), run$parameters$digits)
summary <- data.frame(column = names(numbers), mean = of_each(mean), median = of_each(median), sd = of_each(sd))

write.csv(summary, "/outputs/summary.csv", row.names = FALSE)
result <- list(rows = nrow(table), mean = as.list(of_each(mean)))
jsonlite::write_json(result, "/outputs/result.json", auto_unbox = TRUE, digits = NA)
