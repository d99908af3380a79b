package reading

import (
	"strings"

	"convoy/job"
)

// Field is a part of a reading, with its flag.
type Field struct {
	Flag, Kind string
	Value      *string
	Usage      string
}

// Key returns the field's key in a job file.
func (f Field) Key() string { return "data." + strings.ReplaceAll(f.Flag, "-", "_") }

// Next returns the value after the flag has been repeated. Only patterns to exclude add up.
func (f Field) Next(old, given string) string {
	if f.addsUp() && old != "" && given != "" {
		return old + "," + given
	}
	return given
}

func (f Field) addsUp() bool { return f.Flag == "exclude" }

// Fields lists the parts of r.
func (r *Reading) Fields() []Field { return Fields(&r.Table, &r.Layout) }

// Fields lists the parts of the reading that t and l make up.
func Fields(t *job.Table, l *job.Layout) []Field {
	return []Field{
		{"labels", "file", &t.Path, "label table such as a CSV file, a pattern of several, the ending of per-image label files such as .cls, or none to use folder names (default: the table that is found)"},
		{"label-pattern", "regexp", &l.LabelPattern, "take labels from file names: the part of each path that the parentheses match, as in '([a-z]+)_[0-9]+'"},
		{"exclude", "patterns", &l.Exclude, "leave out files and folders that match these comma-separated patterns, such as '*_mask.png'; may be repeated; none says that all other images are examples"},
		{"train-from", "path", &l.TrainFrom, "folder, archive, table, list or value of the split column that has the training examples"},
		{"val-from", "path", &l.ValFrom, "folder, archive, table, list or value of the split column that has the validation examples"},
		{"test-from", "path", &l.TestFrom, "folder, archive, table, list or value of the split column that has the test examples"},
		{"file-column", "column", &t.FileColumn, "name or number of the label table's column that names the images"},
		{"label-column", "column", &t.LabelColumn, "label column of the table, or a comma-separated list with one column per class"},
		{"split-column", "column", &t.SplitColumn, "column of the label table that gives the splits; none ignores it"},
		{"label-separator", "text", &t.Separator, "separator between the labels in a multi-label cell: a character, space or none"},
		{"presence-column", "column", &t.PresenceColumn, "column in which 0 says that the row's label is absent, such as Confidence; none ignores it"},
		{"blank", "meaning", &t.Blank, "meaning of an empty mark in the label table: absent, present, or skip to leave the image out"},
		{"uncertain", "meaning", &t.Uncertain, "meaning of an uncertain mark, such as -1: absent, present, or skip to leave the image out"},
		{"unlabelled", "cells", &t.Unlabelled, "comma-separated cells that stand for a missing label, such as unknown; none makes NA or -1 a class"},
		{"label-spelling", "rule", &t.Spelling, "exact keeps a table's labels such as Cat and cat, or 1 and 01, apart; loose merges them"},
		{"encoding", "name", &l.Encoding, "encoding of tables and file names that are not Unicode, such as gbk or shift_jis"},
		{"group-column", "column", &t.GroupColumn, "column that names groups, such as patients, whose images must stay in one split; none says that there are none"},
		{"group-pattern", "regexp", &l.GroupPattern, "take groups from file names: the part of each path that the parentheses match, as in '(patient[0-9]+)'"},
	}
}
