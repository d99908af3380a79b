package dataset

import (
	"slices"
	"strconv"

	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
)

// Reconcile makes LeftOut cover each image of Found that is not an example. So no step between the listing
// of the files and the shards can lose an image in silence. It releases Found.
func (s *Set) Reconcile() {
	rest := s.Found
	s.Found = nil
	if rest == nil {
		return
	}
	settled := make(map[string]bool, len(rest))
	for _, files := range append(lists.Map(s.LeftOut, func(l LeftOut) []string { return l.Files }), s.Train.Files, s.Val.Files, s.Test.Files) {
		for _, file := range files {
			settled[file] = true
		}
	}
	record, _ := corrections.ParseRecord(s.Corrected) // amend has written it
	var excluded, unexplained []string
	for _, file := range lists.Where(rest, func(file string) bool { return !settled[file] }) {
		if c, _ := record.Of(file); c.Exclude {
			excluded = append(excluded, file)
		} else {
			unexplained = append(unexplained, file)
		}
	}
	s.LeftOut = slices.Concat(s.LeftOut, LeftOutFiles(Excluded, excluded), LeftOutFiles(Unexplained, unexplained))
}

// A Row says where an image without a name was read: its split in the set's files, and its index there.
type Row struct {
	split uint8 // in Splits
	index int32
}

// RowAt returns row i of a split.
func RowAt(split string, i int) Row { return Row{uint8(slices.Index(Splits, split)), int32(i)} }

// String returns a name such as train[12].
func (r Row) String() string { return rowName(Splits[r.split], int(r.index)) }

func rowName(table string, i int) string { return table + "[" + strconv.Itoa(i) + "]" }

// NumberRows gives Rows to the examples that have no Files.
func (s *Set) NumberRows() {
	for k, e := range []*Examples{&s.Train, &s.Val, &s.Test} {
		if e.Files != nil || e.Len() == 0 {
			continue
		}
		e.Rows = make([]Row, e.Len())
		for i := range e.Rows {
			e.Rows[i] = RowAt(Splits[k], i)
		}
	}
}

// LeftOutRows returns the count of the n images in an array or a table of pixels.
func LeftOutRows(reason, name string, n int) []LeftOut {
	rows := make([]string, n)
	for i := range rows {
		rows[i] = rowName(name, i)
	}
	return LeftOutFiles(reason, rows)
}
