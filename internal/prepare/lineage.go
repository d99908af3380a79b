package prepare

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"convoy/client"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/hub"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
	"convoy/job"
)

// A lineage says which images a job's initial weights have seen, in all runs that led to them. A run
// stores it, so that its job file gives the same splits without those runs.
type lineage struct {
	Origin string    `json:"origin"` // the hash of the last run's recipe; "" for other weights
	Images core.Seen `json:"images,omitempty"`
	// Groups are those, such as patients, that have trained in any of the runs.
	Groups core.TrainedGroups `json:"groups,omitempty"`
	// Sets are not yet among Images, the oldest first. In a stored lineage they are built in, or the
	// run's own set.
	Sets []earlierSet `json:"sets,omitempty"`
	Lost bool         `json:"lost,omitempty"` // some images are unknown
	// Corrected is the last run's job.Source.Corrected. Images lacks those that it has excluded.
	Corrected string `json:"corrected,omitempty"`
	// Continued is the manifest of the run that the job continues. That set keeps its splits.
	Continued string `json:"continued,omitempty"`
	// Teachers are those of the runs. Their images decide no split, but a test on them is optimistic.
	Teachers []*lineage `json:"teachers,omitempty"`

	doubts     notice.List // see core.GroupDoubts
	unrecorded bool        // the job's file may be a run's record, but not of these weights on these images
	unlabelled bool        // the unlabelled images of Sets count as trained
}

// mayExtend reports whether f may have job.HeldOutExtended for the images of l.
func (l *lineage) mayExtend(f job.File) bool {
	return f.ExtendsHeldOut() || f.Data.HeldOut == "" && l.unrecorded
}

// earlierSet is the data set of an earlier run.
type earlierSet struct {
	Data job.Data `json:"data"`
	near string   // a path in the run's folder; "" for a cluster's job
}

// lineageFile returns the path, in a run's folder, of the lineage of the weights in a blob.
func lineageFile(blob job.Start) string {
	return filepath.Join(rundir.Data, "lineage", blob.Manifest)
}

// KeepLineage stores in a run's folder which images the job's initial weights and its teacher have seen.
func (j Job) KeepLineage(dir string) error {
	return errors.Join(j.lineage.weights.keep(dir, j.File.Recipe(j.Recipe.Data).Stored()), j.lineage.teacher.keep(dir, j.File.Teacher.Stored()))
}

// keep stores the lineage of a blob in a run's folder. l may be nil.
func (l *lineage) keep(dir string, blob job.Start) error {
	path := filepath.Join(dir, lineageFile(blob))
	if l == nil || rundir.Exists(path) {
		return nil
	}
	var b bytes.Buffer
	packed := gzip.NewWriter(&b) // its checksum shows damage
	if err := errors.Join(json.NewEncoder(packed).Encode(l), packed.Close(), os.MkdirAll(filepath.Dir(path), 0o777)); err != nil {
		return err
	}
	return platform.WriteFile(path, b.Bytes(), 0o666)
}

// folderWith returns the run's folder that has a file, and is near or holds it; "" if there is none.
func folderWith(near, file string) string {
	const depth = 5 // of a checkpoint in its run's folder
	for i := 0; i < depth && near != ""; i++ {
		if rundir.Exists(filepath.Join(near, file)) {
			return near
		}
		near = filepath.Join(near, "..")
	}
	return ""
}

// storedLineage returns what the run near a path has stored for the weights in a blob, or nil.
func storedLineage(near string, blob job.Start) (l *lineage, err error) {
	if blob.Manifest == "" {
		return nil, nil
	}
	dir := folderWith(near, lineageFile(blob))
	if dir == "" {
		return nil, nil
	}
	l, path := &lineage{}, filepath.Join(dir, lineageFile(blob))
	b, err := bounded.ReadFile(path, bounded.Large())
	if err != nil {
		return nil, err
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(b))
	if err == nil {
		b, err = bounded.ReadAll(unpacked, bounded.Large())
	}
	if err != nil || json.Unmarshal(b, l) != nil {
		return nil, fmt.Errorf("the list of trained images %s is damaged: restore or remove it", platform.Quote(path))
	}
	for i := range l.Sets {
		l.Sets[i].near = dir
	}
	return l, nil
}

// StartsFromTrained reports whether f is the job file of a run whose initial weights were trained by earlier runs.
func StartsFromTrained(f job.File) bool {
	l, err := storedLineage(f.At(""), f.Recipe(job.Data{}).Stored())
	return err != nil || l != nil && len(l.Images)+len(l.Sets) > 0
}

// mostAncestors ends the search for earlier runs, whose folders may have been replaced by later ones.
const mostAncestors = 32

// trace returns the lineage of the weights in a path or a cluster's job.
func (o Opener) trace(ctx context.Context, name string, ancestors int) (l *lineage, err error) {
	l = &lineage{Lost: !rundir.Exists(name)}
	find := func(cl *client.Client) error {
		finder := runs.Finder{Note: func(string) {}, Dial: func() (*client.Client, error) { return cl, nil }}
		if run, missing := finder.Run(ctx, name); missing == nil {
			l, err = o.traceRun(ctx, run, ancestors)
		}
		return finder.Close()
	}
	// Weights need not come from a run, and l.Lost covers a cluster that does not answer.
	switch {
	case ancestors == 0:
	case rundir.Exists(name):
		if name, err = filepath.Abs(name); err == nil {
			o.Cluster = nil
			_ = find(nil)
		}
	case o.Cluster != nil && MayBeJob(name):
		_ = o.Cluster(find)
	}
	return l, err
}

// traceRun returns the lineage of the weights that a run has trained.
func (o Opener) traceRun(ctx context.Context, run runs.Run, ancestors int) (*lineage, error) {
	r, ours := recipeOfRun(run)
	if !ours {
		return &lineage{}, nil
	}
	own := earlierSet{r.Data, run.ID()}
	if _, inCluster := run.Reader().(*client.Client); inCluster {
		own.near = ""
	}
	status, _ := run.Status(ctx) // a single file has no job file
	f, _ := job.Parse([]byte(status.GetJobFile()), run.ID())
	l, err := storedLineage(own.near, r.Stored())
	if l == nil && err == nil {
		l, err = o.traceStart(ctx, f, ancestors-1)
	}
	if err != nil {
		return nil, err
	}
	if r.Taught() && ancestors > 0 {
		teacher, err := o.teacherOfRun(ctx, run, own.near, r, ancestors-1)
		if err != nil {
			return nil, err
		}
		l.addTeacher(teacher)
	}
	groups, err := o.trainedGroups(ctx, own, f, status)
	if err != nil {
		return nil, err
	}
	l.Groups = l.Groups.With(groups)
	l.Origin, l.Continued, l.Corrected = r.Hash().String(), "", f.Data.Corrected
	l.Sets = append(slices.DeleteFunc(l.Sets, func(s earlierSet) bool { return s.Data.Manifest == r.Data.Manifest }), own)
	return l, nil
}

// recipeOfRun returns false for the weights of another program.
func recipeOfRun(run runs.Run) (job.Recipe, bool) {
	canonical, _ := run.Recipe() // an export has none
	if r, err := job.ParseRecipe(canonical); err == nil {
		return r, true
	}
	if t, err := scoring.Open(run.ID()); err == nil && !t.IsPublished() {
		return t.Recipe, true
	}
	return job.Recipe{}, false
}

// traceStart follows the job file of a run that has stored no lineage, such as a cluster's job.
func (o Opener) traceStart(ctx context.Context, f job.File, ancestors int) (*lineage, error) {
	switch from := f.Weights.From; {
	case f.Schedule.Start.Run != "":
		return o.trace(ctx, f.Schedule.Start.Run, ancestors)
	case from != "" && !hub.IsName(from):
		return o.trace(ctx, from, ancestors)
	}
	return &lineage{}, nil
}

// generated reports whether a set has the built-in digits.
func generated(name string) bool {
	return core.Builtin(name) || name == core.DigitsWithVal || name == core.DigitsWithUnlabelled || name == core.DigitsInFolds
}

// generatedVal counts the validation examples of the built-in digits that have trained the weights. A
// larger validation split includes the smaller one.
func (l *lineage) generatedVal(m data.Manifest) (n int) {
	for _, s := range l.Sets {
		if generated(s.Data.Name) && generated(m.Name) {
			n = max(n, m.Val-s.Data.Val)
		}
	}
	return n
}

// rename replaces a set that equals m by d, which the folder of the new run will have. l may be nil.
func (l *lineage) rename(m data.Manifest, d job.Data) {
	for i := 0; l != nil && i < len(l.Sets); i++ {
		if was := &l.Sets[i].Data; !generated(was.Name) && scoring.SameSet(m, *was) {
			*was = d
		}
	}
}

// An earlier set counts as lost if it has more images than this, or more bytes to download.
const mostEarlierImages, mostEarlierDownload = 500_000, 1 << 30

// readSets moves the sets of l to its images, except the built-in ones.
func (o Opener) readSets(ctx context.Context, l *lineage) error {
	for _, s := range l.Sets {
		whole := l.unlabelled && s.Data.Unlabelled > 0
		if whole && s.Data.Train > mostEarlierImages {
			whole, l.Lost = false, true
		}
		if generated(s.Data.Name) && !whole {
			continue
		}
		var images core.Seen
		set, err := o.openEarlier(ctx, s)
		if err == nil && !whole {
			set = core.Labelled(set)
		}
		if err == nil {
			images, err = l.Images.With(ctx, set, o.progress())
		}
		l.Lost = l.Lost || err != nil
		if err == nil {
			l.Images = images
		}
	}
	l.Sets = slices.DeleteFunc(l.Sets, func(s earlierSet) bool { return !generated(s.Data.Name) })
	return ctx.Err()
}

var errOutOfReach = errors.New("the earlier data set is missing or too large")

// openEarlier opens a set in its run's folder, or else in the cluster.
func (o Opener) openEarlier(ctx context.Context, s earlierSet) (*data.Set, error) {
	if s.Data.Labelled() > mostEarlierImages {
		return nil, errOutOfReach
	}
	if dir := folderWith(s.near, filepath.Join(rundir.Data, "manifests", s.Data.Manifest)); dir != "" {
		m, err := scoring.ManifestAround(dir, s.Data)
		if m == nil || err != nil {
			return nil, errors.Join(errOutOfReach, err)
		}
		return scoring.AllInOrder(*m, scoring.ShardsIn(ctx, filepath.Join(dir, rundir.Data)),
			func() ([]byte, error) { return scoring.NamesAround(dir, s.Data) })
	}
	if o.Cluster == nil || s.near != "" {
		return nil, errOutOfReach
	}
	var m data.Manifest
	var names []byte
	err := o.Cluster(func(cl *client.Client) (err error) {
		names, _ = cl.FileNames(ctx, s.Data) // images are also recognised without them
		m, err = cl.Manifest(ctx, s.Data)
		return err
	})
	if err != nil || m.Bytes() > mostEarlierDownload {
		return nil, errors.Join(errOutOfReach, err)
	}
	return scoring.AllInOrder(m, func(sha digest.Sum) ([]byte, error) { return viaCluster(o.Cluster).Shard(ctx, sha) },
		func() ([]byte, error) { return names, nil })
}
