package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/client"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/classnames"
	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/weights"
)

const wantWeights = "name a .safetensors or .pt file, the folder of a run or of a downloaded model, a cluster's job, or a repository of Hugging Face such as timm/resnet18.a1_in1k"

// readWeights opens the job's weights, and checks them as far as that needs no data set.
func (p *preparation) readWeights(ctx context.Context) error {
	if p.weights == nil {
		return nil
	}
	stored, err := p.read(ctx, &p.resolution, p.weights)
	switch {
	case err != nil:
		return offerNoDownload(p.typed, weightsError(ctx, &p.File, err))
	case stored != nil:
		stored.Cautions = p.Cautions // its stages have told p too
		p.Job, p.use = *stored, toRepeat
		return p.countNear(ctx, p.Job)
	}
	if err := p.weights.resolveWithRun(&p.resolution); err != nil { // configure has not read them if the job names its model
		return weightsError(ctx, &p.File, err)
	}
	return failure.Usage(p.weights.source.Check(p.resolution.File))
}

// read sets g.source. If the job file is that of a run which has a copy of its weights, it returns that job instead.
// The original may have been replaced since, unless it is a published one, whose revision the job file names.
func (c *cache) read(ctx context.Context, r *resolve.Resolution, g *initialWeights) (stored *Job, err error) {
	from, path, missing := r.File.Weights.From, g.path, g.missing
	r.Facts.WeightsAt = cmp.Or(path, from)
	if err := r.Resolve(); err != nil || g.source != nil {
		return nil, err
	}
	isPublished := g.model != nil && path == ""
	if g.model != nil {
		path, missing = c.published(ctx, g)
	}
	if !isPublished || missing != nil {
		if j, ok := c.withStoredWeights(ctx, r.File); ok {
			c.tell(notice.Notef("stored_weights", "the job starts from the copy of %s in the run's folder", platform.Quote(from)))
			return &j, nil
		}
	}
	switch {
	case missing == nil:
		return nil, c.open(ctx, g, path)
	case g.model != nil || !MayBeJob(from):
		return nil, missing
	}
	return nil, c.weightsOfJob(ctx, g, from, missing)
}

// open sets g.source to the weights in a file, with the classes that their config.json names.
func (c *cache) open(ctx context.Context, g *initialWeights, path string) (err error) {
	if g.source, err = weights.Open(path); err != nil {
		return err
	}
	if g.model == nil {
		if _, isOurs := g.source.Recipe(); isOurs {
			g.predecessor = PredecessorAt(ctx, path)
		}
		return nil
	}
	g.describe(g.source)
	switch l, err := g.model.Classes(ctx, classnames.Any); {
	case len(g.config.OtherOutput) > 0:
		g.source.Classes = []string{} // no output belongs to a class
		c.tell(notice.Notef("unused_classifier", "%s has %s, so its classifier is not used", g.model.Name, strings.Join(g.config.OtherOutput, " and ")))
	case errors.Is(err, classnames.ErrNone):
	case err != nil:
		c.tell(notice.Notef("unread_classes", "%v", err))
	case classnames.Displaced(l.Names) != classnames.Unknown, g.config.Scales != nil: // LABEL_0, LABEL_1 and so on are no names
		g.source.Classes, g.source.Aliases = l.Names, l.IDs
	}
	return nil
}

// describe adds what config.json knows to the weights beside it.
func (g *initialWeights) describe(s *weights.Source) {
	s.Converted = g.config.Converted
	if g.config.Scales != nil {
		s.Scales = g.config.Scales
	}
}

// withStoredWeights opens the job file of a run with the weights in the run's folder. It fails if a
// setting has changed that they depend on.
func (o Opener) withStoredWeights(ctx context.Context, f job.File) (j Job, ok bool) {
	if !f.NamesModel() || f.Overridden("model.weights") { // a run's job file names its model
		return j, false
	}
	blob, err := scoring.Start(filepath.Dir(f.At("")), f.Recipe(job.Data{}).Stored())
	if err != nil {
		return j, false
	}
	j, err = o.Resolve(ctx, f)
	j.Initial = blob
	if ok = err == nil && j.Recipe.LoadedFor() == f.Weights.Loaded.For; !ok {
		j.Close()
	}
	return j, ok
}

var jobName = regexp.MustCompile(`^[a-z0-9._-]+$`)

// MayBeJob reports whether a name can be that of a cluster's job.
func MayBeJob(name string) bool { return jobName.MatchString(name) && !runs.IsPath(name) }

// weightsOfJob downloads the weights of a cluster's job, or of a sweep's winner. missing says
// where no file of that name is.
func (o Opener) weightsOfJob(ctx context.Context, g *initialWeights, name string, missing error) (err error) {
	if o.Cluster == nil {
		return fmt.Errorf("%w: %s", missing, wantWeights)
	}
	err = o.Cluster(func(cl *client.Client) error {
		finder := runs.Finder{Note: o.trouble, Dial: func() (*client.Client, error) { return cl, nil }}
		return errors.Join(g.download(ctx, &finder, name), finder.Close())
	})
	if absent, is := noCluster(err); is {
		return fmt.Errorf("%w%s: %s (%s)", missing, nearRun(name), wantWeights, absent)
	} else if runs.NotInCluster(err) {
		return fmt.Errorf("%w, and no weights of such a job in the cluster (%s names it; a repository of Hugging Face is written ORG/NAME): %w", missing, client.AddressVariable, err)
	}
	return err
}

// noCluster says that no process listens at the cluster's addresses, if that is the cause of err. A name
// that was sought there is then more likely a mistyped path than a job, so the user needs neither advice
// on coordinators nor the exit code of an unreachable cluster.
func noCluster(err error) (text string, is bool) {
	cause, is := errors.AsType[*client.UnreachableError](err)
	if !is || slices.ContainsFunc(cause.Reasons, func(reason string) bool { return !strings.Contains(reason, "refused") }) {
		return "", false
	}
	return "no cluster runs at " + strings.Join(cause.Addresses, ", "), true
}

// nearRun is neighbour, but also looks in the default folder of runs.
func nearRun(path string) string {
	inRuns := filepath.Join(rundir.Runs, path)
	if rundir.Exists(inRuns) {
		return fmt.Sprintf(" (did you mean %s?)", platform.Quote(inRuns))
	}
	return cmp.Or(neighbour(path), neighbour(inRuns))
}

// download sets g.source to the weights of a cluster's job.
func (g *initialWeights) download(ctx context.Context, finder *runs.Finder, name string) error {
	run, err := finder.Run(ctx, name)
	if err != nil {
		return err
	}
	path, err := run.Model(ctx, false)
	if err != nil {
		return err
	}
	m, err := run.Manifest(ctx)
	if err != nil {
		return err
	}
	if g.source, err = weights.Open(path); err == nil && m != nil {
		g.source.SetManifest(*m)
	}
	g.predecessor = predecessorIn(ctx, run, path, name)
	return err
}
