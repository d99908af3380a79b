package prepare

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/client"
	"convoy/data"
	"convoy/internal/data/formats"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/objects"
	"convoy/job"
)

// earlierReading is how an earlier run has read its data set.
type earlierReading struct {
	data    job.Source
	classes []string // nil if they are unknown
	run     string   // its ID
}

// Like returns an opener that reads files as a run did, where that fits them and the user says
// nothing else. run may be nil. Any model file in a run's folder, such as the calibrated one, stands for
// that run. One outside remembers nothing.
func (o Opener) Like(ctx context.Context, run runs.Run) Opener {
	if run == nil {
		return o
	}
	if file := run.ID(); rundir.Exists(file) && !runs.IsFolder(file) && rundir.IsRun(filepath.Dir(file)) {
		run = runs.Open(filepath.Dir(file))
	}
	status, err := run.Status(ctx)
	if err != nil {
		return o
	}
	f, err := job.Parse([]byte(status.JobFile), run.ID())
	if err != nil {
		return o
	}
	f.Data.Rules = f.DataRules()
	o.earlier = earlierReading{run: run.ID(), data: f.Data}
	if reading.Of(f.Data) == (reading.Reading{}) {
		return o
	}
	if m, err := run.Manifest(ctx); err == nil && m != nil {
		o.earlier.classes = m.NamesOfClasses()
	}
	return o
}

// ReadingOf returns how a run, which may be nil, has read a folder. It is empty if the run was trained on another one.
func ReadingOf(ctx context.Context, run runs.Run, dir string) job.Source {
	earlier := Opener{}.Like(ctx, run).earlier.data
	trained, errTrained := os.Stat(earlier.Dir)
	if given, err := os.Stat(dir); err != nil || errTrained != nil || !os.SameFile(trained, given) {
		return job.Source{}
	}
	return earlier
}

// likeEarlier is Like for the run whose weights f starts from, which have been read. If the teacher's set
// is closer to the job's than that run's is, it is Like for the teacher.
func (o Opener) likeEarlier(ctx context.Context, f job.File, g *initialWeights) Opener {
	if f.Recorded() {
		return o
	}
	like, dir := o, folderOf(f)
	if g != nil && g.model == nil {
		like = o.likeNamed(ctx, f.Weights.From, g.path != "")
	}
	if from := f.Teacher.From; from != "" && dir != "" && like.earlier.closeness(dir) < sameSet {
		if teacher := o.likeNamed(ctx, from, rundir.Exists(from)); teacher.earlier.closeness(dir) > like.earlier.closeness(dir) {
			return teacher
		}
	}
	return like
}

// A closeness says how an earlier run's data set is related to a job's.
type closeness int

const (
	otherSet closeness = iota
	// A folder keeps its path when it grows, but Python writes a changed list into a new file beside the old one.
	sameProject
	sameSet
)

func (m earlierReading) closeness(dir string) closeness {
	switch was := m.data.Dir; {
	case was == dir:
		return sameSet
	case formats.IsFromPython(was) && formats.IsFromPython(dir) && filepath.Dir(was) == filepath.Dir(dir):
		return sameProject
	}
	return otherSet
}

// likeNamed is Like for a path on this machine, or else a cluster's job.
func (o Opener) likeNamed(ctx context.Context, name string, local bool) Opener {
	find := func(cl *client.Client) error {
		finder := runs.Finder{Note: func(string) {}, Dial: func() (*client.Client, error) { return cl, nil }}
		if run, err := finder.Run(ctx, name); err == nil {
			o = o.Like(ctx, run)
		}
		return finder.Close()
	}
	// A network need not come from a run, so errors only mean that there is nothing to remember.
	if local {
		_ = find(nil)
	} else if o.Cluster != nil {
		_ = o.Cluster(find)
	}
	return o
}

// findLikeEarlier is find, but first tries the earlier run's reading, and then ever smaller parts of
// it. A reading fits if it gives at least one of that run's classes.
func (o Opener) findLikeEarlier(ctx context.Context, f *job.File, options data.Options) (*data.Set, error) {
	dir := folderOf(*f)
	if o.earlier.data.Dir == "" || dir == "" || data.IsImported(dir) {
		return o.find(ctx, f, options)
	}
	given := reading.Of(f.Data)
	parts := o.earlier.parts(dir, given)
	var first error
	for _, part := range parts {
		tried := *f
		tried.Data = part.With(given).Source(f.Data)
		set, err := o.find(ctx, &tried, options)
		switch {
		case err == nil && given.TargetColumn == "" && o.earlier.readsOtherSource(tried.Data):
			err = errors.Join(errors.New("they have no table"), set.Close())
		case err == nil && o.earlier.fits(set.Manifest):
			o.tell(notice.Detailf("remembered_reading", "the files are read as in the earlier run, with `%s`", part))
			*f = tried
			return set, nil
		case err == nil:
			err = errors.Join(errors.New("it gives none of that run's classes"), set.Close())
		case ctx.Err() != nil || reading.IsAmbiguity(err) || errors.As(err, new(reading.BadNumbers)):
			return nil, err
		}
		first = cmp.Or(first, err)
	}
	set, err := o.find(ctx, f, options)
	if first != nil && (err == nil || err.Error() != first.Error()) { // otherwise the earlier reading is not to blame
		o.tell(notice.Notef("unfit_earlier_reading", "the earlier run's `%s` does not fit these files, and is not used: %v", parts[0], first))
	}
	return set, err
}

// folderOf returns the place of the files that f names, "" if there is none.
func folderOf(f job.File) string {
	if chooseData(&f) != nil || f.Data.Dir == "" {
		return ""
	}
	dir, _ := locate(&f) // find reports it
	return dir
}

// readsOtherSource reports whether a target that the earlier run read from a table was found in the paths instead.
// Numbered folders are classes then, unless the user asks for a target.
func (m earlierReading) readsOtherSource(found job.Source) bool {
	return found.Table.TargetColumn != "" && reading.Of(found).ReadsPaths() && !reading.Of(m.data).ReadsPaths()
}

func (m earlierReading) fits(set data.Manifest) bool {
	known := map[string]bool{}
	for _, name := range m.classes {
		known[name] = true
	}
	return len(known) == 0 || slices.ContainsFunc(set.NamesOfClasses(), func(name string) bool { return known[name] })
}

// parts lists what may be added to the given reading for the files in dir, the largest part first.
func (m earlierReading) parts(dir string, given reading.Reading) (parts []reading.Reading) {
	r := reading.Of(m.data).Without(given)
	r.Corrections = "" // they are not a guess that may fail: see locateCorrections
	if dir != m.data.Dir {
		// A table elsewhere has the labels of other images, even if these have the same names.
		for _, path := range []*string{&r.Path, &r.TrainFrom, &r.ValFrom, &r.TestFrom} {
			if filepath.IsAbs(*path) || objects.IsAddress(*path) || rundir.Exists(*path) && !rundir.Exists(filepath.Join(dir, *path)) {
				*path = ""
			}
		}
	}
	for _, reduce := range []func(){
		func() {},
		func() { r.Path, r.TrainFrom, r.ValFrom, r.TestFrom = "", "", "", "" },
		func() { r.Sheet = "" },
		func() { r.FileColumn, r.SplitColumn = "", "" },
		func() { r.GroupColumn, r.GroupPattern = "", "" },
		func() { r.LabelColumn, r.PresenceColumn = "", "" },
		func() { r.Table, r.LabelPattern = job.Table{}, "" },
	} {
		if reduce(); r != (reading.Reading{}) && !slices.Contains(parts, r) {
			parts = append(parts, r)
		}
	}
	return parts
}

// recordSeparator stores in f how a table's cells were divided. That is inferred from all rows, so
// a few new rows could be understood in another way.
func recordSeparator(f *job.File, set *data.Set) {
	m := set.Manifest
	divisible := slices.ContainsFunc(m.ClassNames, func(name string) bool { return strings.ContainsAny(name, " ,;|") })
	whole, several := set.Separator == job.SeparatorNone, m.Target == job.TargetSeveral
	if f.Data.Table.Separator == "" && !f.Recorded() && (several && !whole || !several && whole && divisible) {
		f.Data.Table.Separator = set.Separator
	}
}
