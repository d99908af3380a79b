package core

import (
	"bufio"
	"cmp"
	"context"
	"os"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/formats/corrections"
	"convoy/internal/formats/csvout"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text"
)

// ImageListHeader is the first line of what WriteImageList writes.
const ImageListHeader = "file,label,label_from,split,reason,fold,group,new"

// splitsOfLeaks has the splits of the images that stay where the user has put them, although no figure counts them.
var splitsOfLeaks = map[string]string{dataset.LeakedTest: Test, dataset.SeenTest: Test, dataset.LeakedValidation: "validation"}

// IsUnscored reports whether a file is in one of a set's held-out splits, but is no example because it leaks.
func IsUnscored(s *Set, file string) bool {
	return slices.ContainsFunc(s.allLeftOut(), func(l LeftOut) bool { return splitsOfLeaks[l.Reason] != "" && slices.Contains(l.Files, file) })
}

// listedImage is a row of the list.
type listedImage struct{ file, label, labelFrom, split, reason, fold, group, isNew string }

// WriteImageList writes a table with a row for each image of a set's account into an empty file. It decodes no
// image, but a lazy set loads its shards for their labels. Without labelled, that column stays empty.
func WriteImageList(ctx context.Context, s *Set, f *os.File, labelled bool) (err error) {
	buffer := bufio.NewWriterSize(f, 64<<10)
	w := csvout.Writer{To: buffer}
	write := func(m listedImage) {
		if err == nil {
			err = w.Row(csvout.Path(m.file), m.label, m.labelFrom, m.split, m.reason, m.fold, m.group, m.isNew)
		}
	}
	err = w.Row(strings.Split(ImageListHeader, ",")...)
	for _, name := range dataset.Splits {
		if failed := s.listExamples(ctx, name, labelled, write); failed != nil {
			return failed
		}
	}
	eachLeftOut(s.allLeftOut(), func(file, reason string) {
		write(listedImage{file: file, split: cmp.Or(splitsOfLeaks[reason], dataset.LeftOutSplit), reason: csvout.Text(reason)})
	})
	if err = cmp.Or(err, buffer.Flush()); err != nil {
		return err
	}
	return w.MarkFile(f)
}

// listExamples passes the rows of a split to write.
func (s *Set) listExamples(ctx context.Context, name string, labelled bool, write func(listedImage)) error {
	m, labelOf := s.Manifest, func(int) string { return "" }
	nameOf, err := s.namer(name)
	if err == nil && labelled {
		labelOf, err = Labelled(s).labelCells(ctx, name)
	}
	if err != nil {
		return err
	}
	record, _ := corrections.ParseRecord(s.Corrected) // amend has written it
	given := lists.Where(s.groupings, func(g split.Grouping) bool { return g.Given })
	for i := 0; i < m.distinct().Len(name) && ctx.Err() == nil; i++ {
		row := listedImage{file: nameOf(i), split: cmp.Or(text.If(name == Val, "validation"), name)}
		if name == Train && i >= m.Labelled() {
			row.labelFrom = "the teacher"
			write(row)
			continue
		}
		row.label, row.labelFrom = labelOf(i), s.labelOrigin(row.file, record)
		if name == Train && i < len(m.FoldOf) {
			row.fold = strconv.Itoa(int(m.FoldOf[i]) + 1)
		}
		if given != nil {
			row.group = csvout.Text(strings.Join(slices.Compact(lists.Map(given, func(g split.Grouping) string { return g.Of(row.file) })), corrections.Separator))
		}
		if s.provenance.update {
			row.isNew = cmp.Or(text.If(s.isNew(name, i), "yes"), "no")
		}
		write(row)
	}
	return ctx.Err()
}

func (s *Set) labelOrigin(file string, record corrections.Record) string {
	if len(record) > 0 {
		if _, corrected := record.Of(file); corrected {
			return "a correction"
		}
	}
	return cmp.Or(s.provenance.labelOrigins[file], s.LabelsFrom, "the stored set")
}

// labelCells returns a function that gives the cell with the label of a split's example.
func (s *Set) labelCells(ctx context.Context, name string) (func(i int) string, error) {
	labels, err := s.Labels(ctx, name)
	if err != nil {
		return nil, err
	}
	table, err := TargetsOf(ctx, s)
	names, cells := s.Manifest.NamesOfClasses(), make([]string, LabelsIn(s.Manifest))
	return func(i int) string {
		label := labels[i]
		if cells[label] == "" {
			cells[label] = labelCell(table.Value(int(label)), names)
		}
		return cells[label]
	}, err
}

// labelCell joins classes as a table of corrections does. Several numbers get the names of their targets.
func labelCell(v target.Value, names []string) string {
	parts, values := Named(v, names)
	for _, value := range values {
		parts = append(parts, text.If(len(values) > 1, value.Name+"=")+strconv.FormatFloat(value.Value, 'f', -1, 64))
	}
	return csvout.Text(strings.Join(parts, corrections.Separator))
}
