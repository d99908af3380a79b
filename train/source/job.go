package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"convoy/client"
	"convoy/client/advice"
	"convoy/cluster/resolve"
	"convoy/data"
	"convoy/inspect"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/job/crop"
	"convoy/job/reading"
	"convoy/weights"
)

// Job is a job that can be trained: its complete file, its data set and its recipe.
type Job struct {
	File    job.File
	Set     *data.Set
	Recipe  job.Recipe
	Initial *data.Blob // the weights to upload, nil if there are none
	Teacher *data.Blob // likewise

	lineage lineages

	Folds []Job // the jobs of its folds, if they need some; they read Set
}

// Upload returns the data set to send to a cluster, nil if it is built in.
func (j Job) Upload() *data.Set {
	if j.Set.Manifest.Builtin() {
		return nil
	}
	return j.Set
}

// Submission returns the job as a client submits it.
func (j Job) Submission(requestID, owner string) client.Submission {
	folds := lists.Map(j.Folds, func(f Job) client.Submission { return f.Submission("", "") })
	return client.Submission{RequestID: requestID, Owner: owner, File: j.File.YAML(), Data: j.Upload(), Initial: j.Initial, Teacher: j.Teacher, Folds: folds}
}

// Close releases the files of the data set. It does nothing for the zero Job, or a second time.
func (j Job) Close() {
	if j.Set != nil {
		_ = j.Set.Close() // nothing was written that is still needed
	}
}

// Sweep is a sweep whose trials can all be trained. Their files are complete.
type Sweep struct {
	job.Sweep
	Jobs []Job
}

// Submission returns the sweep as a client submits it.
func (s Sweep) Submission(requestID, owner string) client.SweepSubmission {
	all := client.SweepSubmission{RequestID: requestID, Owner: owner, Sweep: s.Sweep}
	for _, j := range s.Jobs {
		all.Data, all.Initial = append(all.Data, j.Upload()), append(all.Initial, j.Initial)
		all.Teachers = append(all.Teachers, j.Teacher)
	}
	return all
}

// Close closes all jobs.
func (s Sweep) Close() {
	for _, j := range s.Jobs {
		j.Close()
	}
}

// Resolve opens the data set of f and checks that the job can be trained. It loads no weights.
func (o Opener) Resolve(ctx context.Context, f job.File) (j Job, err error) {
	if f, err = o.Configure(ctx, f); err != nil {
		return j, err
	}
	c := newCache(o)
	t, err := c.teacherOf(ctx, &f)
	if err != nil {
		return j, err
	}
	o.values = o.values.Or(t.values())
	if j.Set, j.lineage, err = o.untrainedData(ctx, &f); err != nil {
		return j, interruption(ctx, err)
	}
	if err = t.check(f, j.Set, c.notes); err == nil {
		j.File, j.Recipe, err = resolve.Job(f, j.Set.Manifest)
	}
	j.Teacher = t.upload()
	if err != nil {
		j.Close()
	}
	return j, failure.Usage(err)
}

// Job is Resolve for a job that will be submitted: it also loads the weights that the job starts
// from.
func (o Opener) Job(ctx context.Context, f job.File) (Job, error) {
	c := newCache(o)
	g, err := c.configure(ctx, &f)
	if err != nil {
		return Job{}, err
	}
	j, err := c.jobOrHeir(ctx, f, g)
	if err == nil {
		j, err = o.withFolds(ctx, j)
	}
	if err != nil {
		return j, c.abandon(ctx, err)
	}
	return j, nil
}

// Sweep is Job for each trial.
func (o Opener) Sweep(ctx context.Context, s job.Sweep) (Sweep, error) {
	opened, c := Sweep{Sweep: s}, newCache(o)
	opened.Trials, c.trials = slices.Clone(s.Trials), true
	var givens []*given
	for i := range opened.Trials { // before the data sets, which can take minutes
		f := &opened.Trials[i].File
		g, err := c.configure(ctx, f)
		if err != nil {
			return Sweep{}, s.InTrial(i, err)
		}
		givens = append(givens, g)
		if opened.Name = cmp.Or(opened.Name, f.Name); s.Name == "" && opened.Name != f.Name { // the weights have chosen the models
			opened.Name = "sweep"
		}
	}
	var sets []job.Data
	for i, t := range opened.Trials {
		j, err := c.jobOrHeir(ctx, t.File, givens[i])
		if err = cmp.Or(err, ctx.Err()); reading.IsAmbiguity(err) {
			return Sweep{}, c.abandon(ctx, err)
		} else if err != nil {
			return Sweep{}, c.abandon(ctx, s.InTrial(i, err))
		}
		c.notes(j.File.Warnings(0)...)
		opened.Trials[i].File, opened.Jobs = j.File, append(opened.Jobs, j)
		sets = append(sets, j.Recipe.Data)
	}
	if err := opened.ChooseMetric(sets); err != nil {
		return Sweep{}, c.abandon(ctx, failure.Usage(err))
	}
	return opened, nil
}

// interruption replaces err if ctx has ended and err does not say so.
func interruption(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil && !errors.Is(err, failure.ErrInterrupted) {
		return failure.Interruptedf("interrupted while the data set was read: nothing was written")
	}
	return err
}

// cache opens jobs. Data and weights that several jobs share are read, stored and reported only
// once.
type cache struct {
	Opener
	data     map[splitKey]Job      // the first job with these settings
	weights  map[string]*given     // by model.weights
	sets     map[string]*data.Set  // by the digest of their manifest, and their leaks
	blobs    map[string]*data.Blob // loaded weights, by that digest
	teachers map[job.Teacher]*taught
	noted    map[string]bool
	trials   bool // the jobs are those of a sweep
}

// splitKey is equal for jobs that get the same splits of a data set.
type splitKey struct {
	DataKey
	origin
}

func newCache(o Opener) *cache {
	return &cache{o, map[splitKey]Job{}, map[string]*given{}, map[string]*data.Set{}, map[string]*data.Blob{}, map[job.Teacher]*taught{}, map[string]bool{}, false}
}

// abandon closes what was opened before err.
func (c *cache) abandon(ctx context.Context, err error) error {
	for _, j := range c.data {
		j.Close()
	}
	return interruption(ctx, err)
}

// changedValues matches the values in the notes of job.File.SideEffects.
var changedValues = regexp.MustCompile(` \([^()]* → [^()]*\)`)

// job opens a job that is configured. g is nil if it has no weights.
func (c *cache) job(ctx context.Context, f job.File, g *given) (Job, error) {
	var given *weights.Source
	if g != nil { // before the data set, which can take minutes
		stored, err := c.read(ctx, &f, g)
		if err != nil {
			return Job{}, weightsError(ctx, &f, err)
		}
		given = g.source
		if stored != nil {
			c.warn(stored.Set.Warnings)
			return *stored, c.countNear(ctx, *stored)
		}
		if err := given.Check(f); err != nil {
			return Job{}, failure.Usage(err)
		}
	}
	t, err := c.teacherOf(ctx, &f)
	if err != nil {
		return Job{}, err
	}
	set, seen, err := c.dataOf(ctx, &f, g, g.values().Or(t.values()))
	if err == nil {
		err = t.check(f, set, c.notes)
	}
	if err != nil {
		return Job{}, err
	}
	if g != nil {
		c.followRun(&f, g, set.Manifest.Classes)
	}
	j, err := weights.Load(f, set, given)
	if err != nil {
		return Job{}, failure.Usage(err)
	}
	if start := f.Schedule.Start; start != (job.Start{}) && c.Home == "" { // in its home, the state is stored already
		if err := CheckStart(ctx, f, set.Manifest); err != nil {
			return Job{}, err
		}
		j.Initial, _ = inspect.Start(filepath.Dir(f.At("")), start) // otherwise the cluster has it, or says that it lacks it
	}
	for _, note := range slices.Concat(j.Notes, set.Notes, resolve.PlanNotes(f, set.Manifest)) {
		say := c.notes
		if slices.Contains(j.Routine, note) {
			say = c.details
		}
		if c.trials { // each has other values
			note = changedValues.ReplaceAllString(note, "")
		}
		say(note)
	}
	c.warn(set.Warnings)
	if lost := crop.InJob(j.Recipe, set.AspectRatios); lost != (crop.Loss{}) {
		c.notes("the centre crop " + lost.String() + "; if their ends matter, add `" + crop.Flags(j.Recipe.Input) + "`")
	}
	if advice.PhotosFromScratch(j.File, set.Manifest.ForRecipe()) {
		c.notes("the network starts from random weights; on photos, --pretrained is usually far more accurate")
	}
	return Job{j.File, set, j.Recipe, shared(c.blobs, j.Recipe.Stored().Manifest, j.Initial), t.upload(), seen, nil}, nil
}

// dataOf is Opener.untrainedData, but opens each set only once.
func (c *cache) dataOf(ctx context.Context, f *job.File, g *given, values job.Values) (*data.Set, lineages, error) {
	key := splitKey{DataKey: DataKeyOf(*f)}
	if g != nil && (g.path != "" || g.model == nil) {
		key.origin.name = f.Weights.From
	}
	first, ok := c.data[key]
	if !ok {
		o := c.likeWeights(ctx, *f, g)
		o.origin, o.values = key.origin, o.values.Or(values)
		set, l, err := o.untrainedData(ctx, f)
		if err != nil {
			return nil, l, err
		}
		first = Job{File: *f, Set: shared(c.sets, fmt.Sprint(set.Manifest.Digest(), set.Leaks), set), lineage: l}
		c.data[key] = first
		if isLargeInS3(*f, set) {
			c.notes(fmt.Sprintf("%s is not searched for duplicates, which would download it: `coordinator data check %s` does that", set.Manifest.Name, platform.Quote(f.Data.Dir)))
		} else if err := cmp.Or(c.countNear(ctx, first), c.overview(ctx, *f, set)); err != nil {
			return nil, l, failure.Usage(err)
		}
	}
	adoptData(f, first.File)
	return first.Set, first.lineage, nil
}

// searchedInS3 is the size of the largest imported set that is downloaded to look at its examples.
const searchedInS3 = 64 << 20

func isLargeInS3(f job.File, set *data.Set) bool {
	return objects.IsAddress(f.Data.Dir) && set.Manifest.Bytes() > searchedInS3 && data.IsImported(f.Data.Dir)
}

// countNear looks for near-duplicates across the splits, unless the set is built in or the cluster's.
func (o Opener) countNear(ctx context.Context, j Job) error {
	if j.File.Data.Dir == "" {
		return nil
	}
	defer o.endProgress()
	return j.Set.CountNearDuplicates(ctx, o.progress())
}

// overviewBytes is the size of the largest imported set whose shards are read for an overview.
const overviewBytes = 1 << 30

// overview shows how the files of a job were understood.
func (c *cache) overview(ctx context.Context, f job.File, set *data.Set) error {
	if f.Data.Dir == "" || set.Manifest.Bytes() > overviewBytes && data.IsImported(f.Data.Dir) {
		return nil
	}
	o, err := set.Overview(ctx)
	if err != nil {
		return err
	}
	c.notes(o.Classes())
	switch examples := o.Examples(); {
	case examples == "":
	case o.ByFolder(): // the names of the classes show a wrong reading
		c.details("for example: " + examples)
	default:
		c.notes("check that these labels are right: " + examples)
	}
	return nil
}

// shared returns the first set or blob that was given for a manifest.
func shared[T any](known map[string]*T, manifest string, given *T) *T {
	known[manifest] = cmp.Or(known[manifest], given)
	return known[manifest]
}

func (c *cache) notes(texts ...string) { c.once(c.Note, texts) }

func (c *cache) details(texts ...string) { c.once(c.Detail, texts) }

func (c *cache) warn(warnings []data.Warning) {
	c.once(c.Warn, lists.Map(warnings, data.Warning.String))
}

// once passes the texts that are new to say, which may be nil.
func (c *cache) once(say func(string), texts []string) {
	for _, text := range texts {
		if say != nil && !c.noted[text] {
			c.noted[text] = true
			say(text)
		}
	}
}
