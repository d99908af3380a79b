package job

// Table says how to read labels from a table or from Parquet files. What is empty follows from the
// files.
type Table struct {
	// Path is the table's file, in the data set's folder or elsewhere. TableNone reads the folders
	// of classes instead of any table.
	Path string
	// These name columns by their heading, or by their number from 1. LabelColumn may list a column
	// for each class, with commas between them.
	FileColumn, LabelColumn, SplitColumn string
	// Separator divides a cell into several labels. It may also be SeparatorSpace or SeparatorNone.
	Separator string
}

// These are the words among the values of a Table.
const (
	TableNone      = "none"
	SeparatorSpace = "space"
	SeparatorNone  = "none" // a cell is one label
)
