package prepare

import (
	"cmp"
	"context"
	"slices"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/job/reading"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/job"
)

// Job is a job that can be trained, with all that it needs. Callers pass it on whole.
type Job struct {
	File    job.File       // complete
	Trace   jobfacts.Trace // says which rule has chosen each default
	Set     *data.Set
	Recipe  job.Recipe
	Initial *data.Blob // the weights to upload, nil if there are none
	Teacher *data.Blob // likewise
	Folds   []Job      // the jobs of its folds, if they need some; they read Set, and share its blobs
	// Cautions are those about its inputs, besides the warnings of Set.
	Cautions notice.List
	// Choice is the comparison that has chosen its network, or nil if the job's model was not auto.
	Choice *api.ModelChoice

	lineage lineages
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
	folds := lists.Map(j.Folds, func(f Job) client.Submission { return client.Submission{File: f.File.YAML(), Data: f.Upload()} })
	return client.Submission{RequestID: requestID, Owner: owner, File: j.File.YAML(), Data: j.Upload(), Initial: j.Initial, Teacher: j.Teacher, Folds: folds, Cautions: j.Cautions, Choice: j.Choice}
}

// AllCautions returns the cautions about all inputs of the job, the gravest first.
func (j Job) AllCautions() notice.List {
	return slices.Concat(core.CautionsOf(j.Set.Warnings), j.Cautions).Sorted()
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
		all.Teachers, all.Cautions = append(all.Teachers, j.Teacher), append(all.Cautions, j.Cautions)
		all.Choices = append(all.Choices, j.Choice)
	}
	return all
}

// Close closes all jobs.
func (s Sweep) Close() {
	for _, j := range s.Jobs {
		j.Close()
	}
}

// Job prepares a job that will be trained or submitted. The caller closes it.
func (o Opener) Job(ctx context.Context, f job.File) (Job, error) {
	j, err := o.prepare(ctx, f, toTrain)
	if seen, _ := ctx.Value(precedentKey{}).(*resolve.ReferenceJob); seen != nil && err == nil {
		*seen = resolve.ReferenceJob{ResolvedFile: j.File, Manifest: j.Set.Manifest, WeightsSource: f.Weights.From}
	}
	return j, err
}

type precedentKey struct{}

// StoringPrecedent returns a context in which Opener.Job stores the job that it has prepared in p. A command can then
// resolve similar jobs after the training, which the public result of package train does not allow.
func StoringPrecedent(ctx context.Context, p *resolve.ReferenceJob) context.Context {
	return context.WithValue(ctx, precedentKey{}, p)
}

// Resolve is Job without the job's weights and folds. After an error, the result has the closed data
// set if that was opened.
func (o Opener) Resolve(ctx context.Context, f job.File) (Job, error) {
	return o.prepare(ctx, f, toCheck)
}

// ForVisitor is Job for a file from someone who may not read this machine's files. It opens no path
// that the file names. The job trains on set, which is built in or from HeldSet. It can load only
// the pinned weights of a model: other weights and a teacher must be in the cluster, and named in the file.
func (o Opener) ForVisitor(ctx context.Context, f job.File, set *data.Set) (Job, error) {
	o.held = set
	return o.prepare(ctx, f, forVisitor)
}

func (o Opener) prepare(ctx context.Context, f job.File, u use) (Job, error) {
	p := newCache(o).preparation(f, u)
	if err := p.findModel(ctx); err != nil {
		return Job{}, p.abandon(ctx, err)
	}
	if err := p.complete(ctx); err != nil {
		return Job{Set: p.Set}, p.abandon(ctx, err)
	}
	if u != forVisitor { // a visitor's sets all read the one that the caller has opened
		p.closeOthers(p.Job)
	}
	return p.Job, nil
}

// Sweep is Job for each trial.
func (o Opener) Sweep(ctx context.Context, s job.Sweep) (Sweep, error) {
	opened, c := Sweep{Sweep: s}, newCache(o.needing(o.downloadsOf(ctx, s)...))
	opened.Trials, c.trials = slices.Clone(s.Trials), true
	var trials []*preparation
	for i, t := range s.Trials { // before the data sets, which can take minutes
		p := c.preparation(t.File, toTrain)
		if err := p.findModel(ctx); err != nil {
			return Sweep{}, c.abandon(ctx, s.InTrial(i, err))
		}
		trials = append(trials, p)
		if opened.Name = cmp.Or(opened.Name, p.File.Name); s.Name == "" && opened.Name != p.File.Name { // the weights have chosen the models
			opened.Name = "sweep"
		}
	}
	var sets []job.Data
	for i, p := range trials {
		if err := cmp.Or(p.complete(ctx), ctx.Err()); reading.IsAmbiguity(err) {
			return Sweep{}, c.abandon(ctx, err)
		} else if err != nil {
			return Sweep{}, c.abandon(ctx, s.InTrial(i, err))
		}
		opened.Trials[i].File, opened.Jobs = p.File, append(opened.Jobs, p.Job)
		sets = append(sets, p.Recipe.Data)
	}
	if err := opened.ChooseMetric(sets); err != nil {
		return Sweep{}, c.abandon(ctx, failure.Usage(err))
	}
	c.closeOthers(opened.Jobs...)
	return opened, nil
}
