package formats

import (
	"fmt"
	"slices"
	"strconv"

	"convoy/internal/data/dataset"
	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
)

// fitOutputs gives a set a class for each of a network's n outputs: see job.Source.Outputs. Folders keep
// the order of their names, as in torchvision's ImageFolder, and arrays and lists have numbered their
// classes themselves.
func fitOutputs(s *dataset.Set, format string, n int) {
	had := s.Classes
	if had == 0 || had > n {
		return
	}
	sortedAsText := slices.Contains([]string{dataset.Folder, dataset.Table, dataset.Parquet}, format)
	rows := classnames.ByValue(n, s.ClassNames)
	switch {
	case rows != nil && sortedAsText && s.LabelsFrom != dataset.FolderNames:
		if had < n || !slices.IsSorted(rows) {
			renumber(s, rows, n)
		}
		if last, _ := strconv.Atoi(s.ClassNames[n-1]); last >= n {
			s.Notes.Add(notice.Notef("outputs_by_order", "the network has no output %d, so its outputs stand for the labels in ascending order: %s", last, lists.First(s.ClassNames, 4)))
		}
	case had < n && s.Targets.Exclusive():
		s.Classes, s.Outputs = n, n
		for k := had; k < n && len(s.ClassNames) > 0; k++ {
			s.ClassNames = append(s.ClassNames, fmt.Sprint("(output ", k, ")"))
		}
	}
	if had < s.Classes {
		s.Notes.Add(notice.Notef("spare_outputs", "the labels use %d of the network's %d outputs; the others are trained too, as classes without examples", had, n))
	}
}

// renumber moves each class to its row among n classes.
func renumber(s *dataset.Set, rows []int32, n int) {
	names := make([]string, n)
	for k := range names {
		names[k] = strconv.Itoa(k)
	}
	for class, row := range rows {
		names[row] = s.ClassNames[class]
	}
	splits := []*dataset.Examples{&s.Train, &s.Val, &s.Test}
	var values []target.Value
	for _, e := range splits {
		for _, label := range e.Labels {
			classes := lists.Map(s.Targets.ClassesOf(int(label)), func(class int32) int32 { return rows[class] })
			slices.Sort(classes)
			values = append(values, target.Value{Classes: classes})
		}
	}
	targets, labels := dataset.Tabulate(s.Targets.Kind, nil, values)
	for _, e := range splits {
		e.Labels = lists.Map(labels[:e.Len()], func(label int) int32 { return int32(label) })
		labels = labels[e.Len():]
	}
	s.Targets, s.ClassNames, s.Classes, s.Outputs = targets, names, n, n
}
