package crossval

import (
	"cmp"
	"path/filepath"
	"strings"

	"convoy/internal/formats/corrections"
	"convoy/internal/formats/csvout"
	"convoy/internal/job/reading"
)

// LabelTable is the file that WriteLabels writes.
const LabelTable = "all-labels.csv"

// Labelled is an image file of a data set.
type Labelled struct {
	File, Split string
	Label       []string
}

// WriteLabels writes LabelTable into dir: all given labels of a set. With --labels it gives the same set
// again, so it keeps their order, and the job's value of --label-separator. It has no suggestions, because
// the reader would warn of a second column of labels.
func WriteLabels(dir string, all []Labelled, separator string) error {
	between := reading.Between(cmp.Or(separator, corrections.Separator))
	rows := [][]string{{"file", "label", "split"}}
	for _, l := range all {
		cells := []string{strings.Join(l.Label, between)}
		if between == "" && len(l.Label) > 1 { // a row for each label
			cells = l.Label
		}
		for _, cell := range cells {
			rows = append(rows, []string{csvout.Path(l.File), csvout.Text(cell), l.Split})
		}
	}
	return writeTable(filepath.Join(dir, LabelTable), rows)
}
