package evaluate

import (
	"context"
	"image"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/job"
)

// WriteSuspects writes the table and the picture of some of a job's suspects into dir. If the examples
// have files and classes, it also writes the table of all labels.
func WriteSuspects(ctx context.Context, from runs.Reader, s *api.JobStatus, h *crossval.HeldOut, suspects []crossval.Suspect, dir string) error {
	r, _ := runs.CrossValidated(s)
	set, err := runs.SetOf(ctx, from, r.Data)
	if err != nil {
		return err
	}
	all, err := labelledFiles(ctx, set)
	if err != nil {
		return err
	}
	if err := h.Predictions().WriteSuspects(dir, suspects, TrainingImages(set)); err != nil || all == nil {
		return err
	}
	f, _ := job.Parse([]byte(s.JobFile), s.Job) // without it, the usual separator serves
	return crossval.WriteLabels(dir, all, f.Data.Table.Separator)
}

// TrainingImages gives the images of a set's held-out predictions.
func TrainingImages(set *core.Set) crossval.Images {
	return func(examples []int, side int) ([]image.Image, error) {
		return scoring.Pictures(set, lists.Map(examples, func(i int) scoring.Mistake {
			return scoring.Mistake{Position: scoring.Position{Split: core.Train, Index: i}}
		}), side)
	}
}

// labelledFiles returns the labelled examples of all splits, or nil if their files are not known.
func labelledFiles(ctx context.Context, set *core.Set) (all []crossval.Labelled, _ error) {
	m := set.Manifest
	if !m.Kind().Has(target.Classes) { // the user has a table of the numbers
		return nil, nil
	}
	names := m.NamesOfClasses()
	for _, split := range []string{core.Train, core.Val, core.Test} {
		n := m.Len(split)
		if split == core.Train {
			n = m.Labelled()
		}
		files, err := set.Files(split)
		if err != nil || len(files) < n {
			return nil, err
		}
		labels, err := set.Labels(ctx, split)
		if err != nil {
			return nil, err
		}
		for i, file := range files[:n] {
			label := lists.Map(m.ClassesOf(int(labels[i])), func(class int32) string { return names[class] })
			all = append(all, crossval.Labelled{File: file, Split: split, Label: label})
		}
	}
	return all, nil
}
