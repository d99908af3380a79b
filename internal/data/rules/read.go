package rules

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/job"
)

// Read reads image files or Parquet files with their labels.
func Read(ctx context.Context, at tree.Location, o tree.Request) (dataset.Set, error) {
	v := newInventory(at, o)
	s, err := v.with(reading.Reading{}).find(ctx)
	if err != nil {
		flags, found := v.onlyCaseTable(ctx)
		if !found {
			flags, found = v.numberedFolders(ctx)
		}
		if found {
			v = v.with(flags)
			if s, err = v.with(reading.Reading{}).find(ctx); err == nil {
				s.recorded = v.o.Table.Path
			}
		}
	}
	if err != nil {
		return dataset.Set{}, v.explainPassed(v.explain(ctx, err))
	}
	listed, sources := v.withDocumentedSplits(ctx, s)
	if listed != nil {
		v, s = v.with(sources), listed
	}
	warnings, err := v.settle(ctx, s)
	if err != nil {
		return dataset.Set{}, err
	}
	warnings = append(v.contraryEvidence(ctx, s), warnings...)
	v.tellPassed(s)
	attributes, err := s.attributes(o.Options)
	for _, spool := range s.spools {
		err = errors.Join(err, spool())
	}
	if err != nil {
		return dataset.Set{}, err
	}
	s.Notes = slices.Concat(s.Notes, s.noteUnused(), s.noteAlike())
	found, absent := v.account(s)
	origins := s.labelOrigins()
	corrected, err := s.correct(ctx, at, o.Options)
	if err != nil {
		return dataset.Set{}, err
	}
	warnings = append(warnings, corrected.Warnings...)
	asked := at.Tree.Excluded.Complete && len(s.subjects) > 0
	oneHot := ""
	if len(s.tables) > 0 {
		oneHot = s.tables[0].oneHot
	}
	s.evidence, s.tables, s.spools, s.paired, s.subjects = nil, nil, nil, nil, nil // decoding need not hold them
	set, err := decode.Read(ctx, &s.List, s.forDecoding(o))
	if asked { // a window tells its job file from a released one, whose `--exclude none` left DICOM files out
		set.Values.Intensity = cmp.Or(set.Values.Intensity, job.Intensity{Full: true})
	}
	set.Attributes, set.Warnings, set.Skipped = attributes, append(warnings, set.Warnings...), append(s.missing, set.Skipped...)
	set.Root, set.Found, set.LeftOut, set.LabelOrigins = at.Path, found, slices.Concat(absent, set.LeftOut), origins
	set.LabelColumn, set.SplitSources = oneHot, sources.Layout
	set.Damaged = set.Damaged || len(s.missing) > 0
	set.LabelsFrom, set.Separator, set.LabelTable, set.Corrected = s.labelsFrom, s.separator, s.recorded, corrected.Corrected
	return set, err
}

// findOnce is one run of the rules for findListed.
func (v *inventory) findOnce(ctx context.Context) (s *listing, err error) {
	if v.o.NamesSources() {
		s, err = v.readSources(ctx)
	} else {
		s, err = v.decide(ctx)
	}
	if err != nil {
		return nil, err
	}
	s.Notes = slices.Concat(v.remarks, s.Notes)
	s.mergeWidths(v.o.Rules)
	return s, nil
}
