// Package rules finds the labels and splits of image files, in the names of folders and files or in
// tables. Package decode makes a set of the resulting list.
package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/tree"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// Image files get their labels from folder names, tables, a label file beside each image, or their own
// names. Each of these readers looks at the same inventory and proposes readings. compare decides
// among them, and what remains in question becomes a reading.Doubt.

// Read reads image files or Parquet files with their labels.
func Read(ctx context.Context, at tree.Place, o tree.Request) (dataset.Set, error) {
	v := &inventory{at: at, o: o}
	read := v.read
	if o.NamesSources() {
		read = v.readSources
	}
	s, err := read(ctx)
	if err != nil {
		return dataset.Set{}, err
	}
	if s.testChosen {
		o.TestSplit = ""
	}
	s.Notes, s.reading = slices.Concat(v.remarks, s.Notes), o.Completed(s.reading)
	set, err := decode.Read(ctx, &s.List, o)
	set.Attributes, set.LabelsFrom, set.Reading = s.attributes, s.labelsFrom, s.reading
	set.Skipped, set.Departs = append(s.missing, set.Skipped...), s.departs
	return set, err
}

// read returns the reading that the flags ask for, or else the one that explains the files.
func (v *inventory) read(ctx context.Context) (*listing, error) {
	o := v.o
	if v.at.Named != "" && o.Table.Path == "" {
		return v.reader(v.at.Named).read(ctx, v.at.Named)
	}
	if err := v.list(ctx); err != nil {
		return nil, err
	}
	chosen := o.Table.Path != "" || o.Layout.LabelPattern != ""
	if !chosen && (o.Recorded && !o.AsksForGroups() && !o.NamesSources() || v.top.Total == 0) {
		if s, err := v.customary(ctx); err == nil || v.top.Total == 0 || isAssumed(err) {
			return s, err
		}
	}
	tables, err := v.survey(ctx)
	if err != nil {
		return nil, err
	}
	p, err := v.choose(ctx, tables)
	if err != nil {
		return nil, err
	}
	s, err := p.list()
	if err == nil && !o.Recorded && !p.byRows {
		err = v.audit(s, p)
	}
	if err != nil {
		return nil, err
	}
	return s, v.account(ctx, s, p, tables)
}

// isAssumed reports whether err is a doubt that a run's job file settles.
func isAssumed(err error) bool {
	doubt, is := errors.AsType[*reading.Doubt](err)
	return is && slices.ContainsFunc(doubt.Choices, func(c reading.Choice) bool { return c.Assumed })
}

// choose returns the only reading that remains in question.
func (v *inventory) choose(ctx context.Context, tables []*surveyed) (*proposal, error) {
	switch o := v.o; {
	case o.Layout.LabelPattern != "":
		return v.proposePattern(o.Layout.LabelPattern)
	case o.AsksForFolders():
		return v.proposeFolders()
	case isEnding(o.Table.Path):
		return &proposal{list: func() (*listing, error) { return v.readSidecars(ctx, o.Table.Path, tables) }}, nil
	case o.Table.Path != "":
		return &proposal{byRows: true, list: func() (*listing, error) { return v.readNamed(ctx, tables) }}, nil
	}
	all, noFolders := v.propose(ctx, tables)
	left := compare(all)
	doubt, undecided := errors.AsType[*reading.Doubt](noFolders)
	if len(all) > 0 && all[0].deeper != nil && !slices.Contains(left, all[0]) { // the outer folders have lost, but the inner ones may not
		doubt, undecided = all[0].deeper, true
	}
	switch {
	case undecided && (len(left) == 0 || !v.settles(left[0], doubt)):
	case len(left) == 0:
		return &proposal{byRows: true, list: func() (*listing, error) { return v.customary(ctx) }}, nil
	case len(left) == 1 && !left[0].guessed:
		return left[0], nil
	case noFolders != nil && left[0].guessed:
		_, err := v.customary(ctx) // which also says what the tables lack
		if errors.As(err, new(*reading.Doubt)) {
			err = nil
		}
		doubt = &reading.Doubt{Question: fmt.Sprintf("%v. But the file names may hold the labels", cmp.Or(err, noFolders))}
	default:
		doubt = &reading.Doubt{Question: v.at.Path + " can be read in ways that give different labels"}
		if !left[0].plausible && left[0].customary { // storage, or credits
			left = append(left[1:], left[0])
		}
	}
	doubt.Choices = append(doubt.Choices, lists.Map(left, func(p *proposal) reading.Choice { return p.choice(v.top.Total) })...)
	return nil, doubt
}

// settles reports whether a table ends a doubt about the level of the class folders: it agrees with a
// level, or the levels lose against it.
func (v *inventory) settles(table *proposal, levels *reading.Doubt) bool {
	wins := true
	for _, c := range levels.Choices {
		p, err := v.proposeLevel(c.Add)
		wins = wins && (table.sure || !errors.As(err, new(*reading.Doubt)))
		if p != nil {
			if relate(table, p) >= equivalent {
				return table.plausible && !table.heldOut
			}
			wins = wins && len(compare([]*proposal{table, p})) == 1 && minorShare*table.size >= p.size
		}
	}
	return table.plausible && (wins || table.customary && table.sure)
}

// proposeLevel returns the classes that the folders give with a pattern or without some of them, or nil.
func (v *inventory) proposeLevel(flags reading.Reading) (*proposal, error) {
	if label, err := reading.Pattern("", flags.LabelPattern); err == nil {
		s := v.listByPattern(label)
		p := s.proposal(flags)
		p.plausible = v.namesLikeClasses(s)
		return p, nil
	}
	globs, err := tree.ParseGlobs(flags.Exclude)
	if err != nil || len(globs) == 0 {
		return nil, err
	}
	excluded := func(path string) bool {
		return slices.ContainsFunc(globs, func(g tree.Glob) bool { return g.Reach(path) != "" })
	}
	p, err := v.without(excluded, excluded).proposeFolders()
	if err != nil || !p.plausible || 2*p.size <= v.top.Total {
		return nil, err
	}
	p.customary = false
	return p, nil
}

// propose asks every reader. It also says why the folders are not classes, if they are not.
func (v *inventory) propose(ctx context.Context, tables []*surveyed) (all []*proposal, noFolders error) {
	if v.o.AsksForTable() {
		return v.proposeTables(ctx, tables, nil), nil
	}
	folders, noFolders := v.proposeFolders()
	all = v.proposeTables(ctx, tables, folders)
	if !slices.ContainsFunc(all, func(p *proposal) bool { return p.plausible && !p.heldOut }) {
		all = append(all, v.proposeNames(folders)...)
		if folders != nil || len(all) > 0 || errors.As(noFolders, new(*reading.Doubt)) || len(v.usualTables()) == 0 { // else customary reports the fault
			all = append(all, v.proposeFaulty(ctx, tables, folders)...)
		}
	}
	if folders != nil {
		all = slices.Insert(all, 0, folders)
	}
	return all, noFolders
}

// customary reads class folders, or else the tables with usual names. A run's job file that names no
// source of labels means this reading. Its errors also say best why no reader has a proposal.
func (v *inventory) customary(ctx context.Context) (*listing, error) {
	var unlabelled noTables
	tables := v.usualTables()
	if v.o.AsksForTable() || len(tables) > 0 && !v.o.AsksForFolders() && !v.namesClasses() {
		if s, err := v.reader().read(ctx, tables...); !errors.As(err, &unlabelled) || v.o.AsksForTable() {
			return s, err
		}
	}
	s, err := v.listFolders(v.o.Options)
	if _, doubt := errors.AsType[*reading.Doubt](err); err == nil || doubt {
		return s, err
	} else if unlabelled.error != nil {
		err = fmt.Errorf("%w. Without a table: %w", unlabelled, err)
	}
	return nil, explainFolder(v.at, err)
}

// proposal returns s as a proposal.
func (s *listing) proposal(flags reading.Reading) *proposal {
	return &proposal{
		source: s.labelsFrom, flags: flags, size: len(s.Files), deeper: s.deeper, list: func() (*listing, error) { return s, nil },
		views: sync.OnceValue(func() []view {
			labels := make(view, len(s.Files))
			for _, f := range s.Files {
				labels[f.Path] = s.Classes[f.Label]
			}
			return []view{labels}
		}),
	}
}

func labelsIn(path string) reading.Reading { return reading.Reading{Table: job.Table{Path: path}} }
