package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"convoy/digest"
	"convoy/internal/data/check"
	"convoy/internal/data/dataset"
	"convoy/internal/data/shard"
	"convoy/internal/data/split"
	"convoy/job"
)

// A sharder makes the shards of a data set. about holds its name,
// generator, classes, counts and the shape of its images.
type sharder struct {
	about      Manifest
	read       map[string]shard.Reader // of each split
	measured   []int32                 // the labels for Manifest.measure, once build has read the examples
	shard      int                     // maximum bytes of a shard, unless one example has more; 0 means shardTarget
	progress   Progress                // of build; may be nil
	files      dataset.Set             // empty unless the set comes from files
	census     *check.Census           // that build fills; may be nil
	regrouped  bool                    // see Set, also for the rest
	separated  bool
	untestable error
	rules      job.DataRules
	groupings  []split.Grouping
	roles      map[string][]split.Role

	findGroups  groupFinder
	uncorrected uncorrectedSet
}

// A Reader reads the files of one set.
type Reader func(dataset.Options) (dataset.Set, error)

// FromFiles makes the set called name of what read returns. It holds the set in memory if that has at
// most memory bytes.
func FromFiles(ctx context.Context, name string, read Reader, o Options, memory int64) (*Set, error) {
	s, err := openSharder(ctx, name, read, o)
	if err != nil {
		return nil, err
	}
	return s.open(ctx, memory)
}

// openSharder reads and divides the set called name. After it succeeds, close the
// sharder's files.
func openSharder(ctx context.Context, name string, read Reader, o Options) (sharder, error) {
	err := o.check()
	if err == nil && !ValidName(name) {
		err = errors.New("want a name of 1 to 64 characters of a to z, 0 to 9 and -")
	}
	var files dataset.Set
	if err == nil {
		files, err = read(o.forReader())
	}
	if err != nil {
		return sharder{}, fmt.Errorf("data set %q: %w", name, err)
	}
	about := describe(files)
	about.Name = name
	if files.Transparent && about.HasPhotos() {
		about.Photos.Background = string(o.background())
	}
	d := o.divider()
	d.Files = files
	var s sharder
	uncorrected, err := o.divideUncorrected(ctx, &d, &about)
	if err == nil {
		s, err = newSharder(ctx, about, d, o.Progress)
	}
	if err != nil {
		return sharder{}, errors.Join(fmt.Errorf("data set %q: %w", name, err), files.Close())
	}
	s.findGroups, s.uncorrected = o.groupFinder(files), uncorrected
	return s, nil
}

// divider returns one that still lacks its files.
func (o Options) divider() split.Divider {
	return split.Divider{IgnoreDuplicates: o.IgnoreDuplicates, Rules: o.Rules, Begin: func(n int) func(int) { return begin(o.Progress, StageCopies, n) }}
}

// gatherEvidence finds the groups and the copies of a set from files, and leaves out the examples of its own
// splits that depend on the training.
func (o Options) gatherEvidence(ctx context.Context, d *split.Divider) (err error) {
	d.Groupings, err = split.GroupingsOf(&d.Files, o.Table.GroupColumn, o.Layout.GroupPattern, o.Rules)
	if err != nil || o.Rules.First() {
		return err
	}
	d.Separated = true
	if !o.IgnoreDuplicates && !d.Files.TrainAll {
		if err := findCopies(ctx, &d.Files, o.Progress); err != nil {
			return err
		}
	}
	d.LeaveOutLeaks()
	return nil
}

// divide makes the splits that the options ask for, and records how in the manifest.
func (o Options) divide(ctx context.Context, d *split.Divider, m *Manifest) (err error) {
	files := &d.Files
	if !o.Whole {
		if err = o.gatherEvidence(ctx, d); err != nil {
			return err
		}
	}
	files.Ungrouped = o.Table.GroupColumn == job.TableNone
	if o.Whole && files.Test.Len() == 0 {
		files.Train, files.Draws, files.Test = dataset.Examples{}, dataset.Examples{}, files.Train
	}
	if m.whole = o.Whole && files.Train.Len() == 0; m.whole {
		return nil
	}
	val := max(int(o.Val), 0)
	if files.Test.Len() > 0 {
		val = cmp.Or(val, o.Validation)
	} else if o.Folds > 0 && files.Val.Len() == 0 {
		m.Folds = o.Folds
		if val > 0 {
			return errors.New("the folds already hold each image out once: leave out --validation, or give the data set a test split of its own")
		}
	} else if files.TrainAll {
		if val > 0 || o.Validation > 0 {
			return errNothingHeldOut
		}
		m.TrainAll = true
		repeatForTest(files)
	} else {
		m.Validation = &Aside{Of10000: cmp.Or(o.Validation, defaultValidation), Seed: o.Seed}
		if err := d.SetTestAside(ctx, split.Aside(*m.Validation)); err != nil {
			return err
		}
	}
	if o.Shuffle {
		d.Shuffle(o.Seed)
	}
	if val == 0 {
		return nil
	}
	m.ValAside = &Aside{Of10000: val, Seed: o.Seed}
	return d.SetValAside(ctx, split.Aside(*m.ValAside))
}

// newSharder returns a set as d has divided it.
func newSharder(ctx context.Context, about Manifest, d split.Divider, p Progress) (sharder, error) {
	files, err := withFitted(ctx, d.Files, p)
	about.Train, about.Val, about.Test = files.Train.Len(), files.Val.Len(), files.Test.Len()
	about.Numbers, about.Draws = files.Targets.Numbers, 0
	if files.Draws.Len() > 0 {
		about.Draws = 1 + files.Draws.Len()/about.Train
	}
	files.Reconcile()
	return sharder{
		about: about, read: map[string]shard.Reader{Train: files.Train.Read, Val: files.Val.Read, Test: files.Test.Read, DrawsSplit: files.Draws.Read}, progress: p, files: files,
		census: check.NewCensus(about.distinct()), regrouped: d.Regrouped, separated: d.Separated, untestable: d.Untestable, rules: d.Rules,
		groupings: d.Groupings, roles: d.Roles, measured: toMeasure(files),
	}, err
}

// open returns the set, in memory if it has at most memory bytes. It closes the sharder's
// files unless the set needs them.
func (s sharder) open(ctx context.Context, memory int64) (set *Set, err error) {
	s.about, err = s.outline()
	switch {
	case err != nil:
	case s.about.Bytes() <= memory:
		set, err = s.resident(ctx)
	default:
		set, err = s.large(ctx, memory)
	}
	if err == nil && s.files.Fit != "" { // another division holds other photos out
		set.close = s.files.Close
		set.fitted = map[string]func(int) ([]byte, error){Train: s.files.Train.Fitted, Val: s.files.Val.Fitted, Test: s.files.Test.Fitted}
	}
	if err == nil && s.uncorrected != nil { // which reads the files again
		set.close, set.uncorrected = s.files.Close, s.uncorrected
	}
	if err != nil || set.close == nil {
		err = errors.Join(err, s.files.Close())
	}
	if err != nil {
		return nil, err
	}
	s.explain(set)
	return set, nil
}

// explain gives a set that was built from s all that its manifest does not say.
func (s sharder) explain(set *Set) {
	set.testFolder, set.names, set.Regrouped = s.files.TestFolder, s.names(), s.regrouped
	set.LabelsFrom, set.Separator, set.Warnings = s.files.LabelsFrom, s.files.Separator, s.files.Warnings
	set.LabelTable, set.LabelColumn, set.Outputs = s.files.LabelTable, s.files.LabelColumn, s.files.Outputs
	set.SplitSources = s.files.SplitSources
	set.groupings, set.grouped, set.roles = s.groupings, true, s.roles
	set.copies, set.separated, set.untestable, set.rules = copiesIn(s.files), s.separated, s.untestable, s.rules
	set.Corrected, set.coding = s.files.Corrected, s.files.Coding
	set.findGroups, set.columns, set.ungrouped = s.findGroups, s.files.Attributes, s.files.Ungrouped
	set.spent = Duplicates{s.spentClasses(Val), s.spentClasses(Test)}
	set.provenance = provenance{
		root: s.files.Root, labelOrigins: s.files.LabelOrigins,
		rows: map[string][]dataset.Row{Train: s.files.Train.Rows, Val: s.files.Val.Rows, Test: s.files.Test.Rows},
	}
	set.setLeftOut(s.files.LeftOut)
	Tell(set, s.files.Notes...)
	set.noteDuplicates(s.census)
	set.noteGroups()
	set.countTrained()
}

// names returns a function that gives the names of the files, and holds nothing else of them.
func (s sharder) names() func() (fileNames, error) {
	names := fileNames{Train: s.files.Train.Files, Val: s.files.Val.Files, Test: s.files.Test.Files}
	return func() (fileNames, error) { return names, nil }
}

// describe returns the part of a manifest that is known before the examples are
// read.
func describe(s dataset.Set) Manifest {
	m := Manifest{Channels: s.Channels, Height: s.Height, Width: s.Width, Photos: job.Reduction{Side: s.Side}, Fitted: s.Fit, Values: s.Values, Exact: s.Exact}
	m.setTargets(s)
	return m
}

// resident reads the whole set into memory. s.about must be its outline.
func (s sharder) resident(ctx context.Context) (*Set, error) {
	contents := make([][]byte, len(s.about.Shards))
	m, err := s.build(ctx, func(at int, b []byte, _ digest.Sum) error {
		contents[at] = b
		return nil
	})
	if err != nil {
		return nil, err
	}
	return fromShards(m, nil, func(at int) ([]byte, error) { return contents[at], nil })
}

// large reads the whole set once for its manifest, and again when examples are
// needed.
func (s sharder) large(ctx context.Context, memory int64) (*Set, error) {
	m, err := s.build(ctx, nil)
	if err != nil {
		return nil, err
	}
	s.census = nil // the set need not hold it
	set := openLarge(m, memory, shard.Source{
		Get: func(_ context.Context, e shard.Entry) ([]byte, error) {
			made, err := s.encode(m, e)
			if err == nil && digest.Of(made.Content).String() != e.SHA256 {
				err = dataset.ErrChanged
			}
			if err != nil {
				return nil, fmt.Errorf("data set %q: %w", m.Name, err)
			}
			return made.Content, nil
		},
		ReadAt: func(_ context.Context, e shard.Entry, i, _ int, image []byte) error {
			_, err := s.reader(e.Split)(e.First+i, image)
			return err
		},
	})
	set.close = s.files.Close
	set.labels = map[string][]int32{Train: s.files.Train.Labels, Val: s.files.Val.Labels, Test: s.files.Test.Labels, DrawsSplit: s.files.Draws.Labels}
	return set, nil
}
