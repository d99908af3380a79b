package dataset

import (
	"cmp"

	"convoy/internal/job/reading"
	"convoy/job"
)

// Given returns the reading that the user has asked for.
func (o Options) Given() reading.Reading { return reading.Reading{Table: o.Table, Layout: o.Layout} }

// NamesColumns reports whether a flag says how to read the labels of a table.
func (o Options) NamesColumns() bool {
	others := job.Table{Path: o.Table.Path, GroupColumn: o.Table.GroupColumn}
	if o.AsksForGroups() { // the sheet may have only the groups
		others.Sheet = o.Table.Sheet
	}
	if o.TargetInPaths() {
		others.TargetColumn, others.Unlabelled = o.Table.TargetColumn, o.Table.Unlabelled
	}
	return o.Table != others
}

// TargetInPaths reports whether flags say that the names of folders or files have a number to predict.
func (o Options) TargetInPaths() bool {
	return o.Table.TargetColumn != "" && (o.Layout.LabelPattern != "" || o.AsksForFolders())
}

// AsksForTable reports whether a flag says that the labels are in a table.
func (o Options) AsksForTable() bool {
	return o.Table.Path != job.TableNone && (o.Table.Path != "" || o.NamesColumns() || o.Format == Table || o.Format == Parquet)
}

// AsksForFolders reports whether a flag says that folders name the classes.
func (o Options) AsksForFolders() bool { return o.Table.Path == job.TableNone || o.Format == Folder }

// AsksForGroups reports whether a column names groups.
func (o Options) AsksForGroups() bool {
	return o.Table.GroupColumn != "" && o.Table.GroupColumn != job.TableNone
}

// Evaluates reports whether the set is only scored, so that it may be a small sample.
func (o Options) Evaluates() bool { return o.Whole && o.Summary == nil }

// NamesSources reports whether a flag says where the examples of a split are.
func (o Options) NamesSources() bool {
	return o.Layout.TrainFrom != "" || o.Layout.ValFrom != "" || o.Layout.TestFrom != ""
}

// NamedLabels returns the value of --label-column or --target-column.
func (o Options) NamedLabels() string { return cmp.Or(o.Table.LabelColumn, o.Table.TargetColumn) }

// Doubts reports whether a doubt about the files needs an answer. A run's job file gets the usual reading, and so
// do the first rules.
func (o Options) Doubts() bool { return !o.Recorded && !o.Rules.First() }

// Asks reports whether such a doubt stops the command. An examination lists it among its findings instead.
func (o Options) Asks() bool { return o.Doubts() && o.Summary == nil }
