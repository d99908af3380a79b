package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/hub"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
	"convoy/weights"
)

// initialWeights are a resolved value of model.weights.
type initialWeights struct {
	path    string     // on this machine; "" if there is none
	model   *hub.Model // nil if the weights are not a published model
	config  hub.Config
	missing error // why there is neither a path nor a model

	source      *weights.Source // once it is read
	predecessor Predecessor     // likewise
}

// Configure gives f the model and the input that its weights were published with, and checks
// the model. It downloads weights only if they must name the model, and a job that names
// one does not need them to exist.
func (o Opener) Configure(ctx context.Context, f job.File) (job.File, error) {
	if f.Weights.Loaded != (job.Loaded{}) && !f.Overridden("model.weights") && f.NamesModel() {
		_, err := resolve.LookupModel(f)
		return f, failure.Usage(err)
	}
	if known, err := o.forItsData(ctx, f); err == nil { // the job's data set need not exist either
		f = known
	}
	r := resolve.NewResolution(f)
	_, err := newCache(o).configure(ctx, &r)
	return r.File, err
}

// configure is Configure. It returns nil for a job without weights.
func (c *cache) configure(ctx context.Context, r *resolve.Resolution) (g *initialWeights, err error) {
	r.Facts.FindsWeights = true
	if err := r.Resolve(); err != nil {
		return nil, failure.Usage(err)
	}
	f := &r.File
	if f.Pretrained {
		return nil, failure.Usage(f.Check())
	}
	if _, err := resolve.LookupModel(*f); err != nil && (f.Model != "" || f.Weights.From == "") {
		return nil, failure.Usage(err)
	}
	from := f.Weights.From
	if from == "" {
		return nil, nil
	}
	if g = c.named[from]; g == nil {
		g, err = c.find(ctx, f)
		c.named[from] = g
	}
	switch {
	case err != nil:
	case g.model != nil:
		err = c.resolveWithPublished(r, g)
	case g.missing != nil && !MayBeJob(from) && (f.Model == "" || strings.Contains(hub.NameIn(from), "@") && f.Weights.Loaded == job.Loaded{}):
		err = g.missing
	}
	if err == nil && !f.NamesModel() {
		if _, err = c.read(ctx, r, g); err == nil {
			err = g.resolveWithRun(r)
		}
	}
	if err == nil && f.Model == "" {
		err = errors.New("no model is given, and no config.json of the weights names one: give model.name too")
	}
	if err != nil {
		return nil, weightsError(ctx, f, err)
	}
	_, err = resolve.LookupModel(*f)
	return g, failure.Usage(err)
}

func weightsError(ctx context.Context, f *job.File, err error) error {
	if ctx.Err() != nil {
		return errInterruptedDownload
	}
	return failure.Usage(f.Errorf("model.weights", "%w", err))
}

// find looks for the weights of f on this machine, then on Hugging Face, and reads their config.json.
func (c *cache) find(ctx context.Context, f *job.File) (g *initialWeights, err error) {
	from, g := f.Weights.From, &initialWeights{}
	g.path, g.missing = findPath(f, from, "model.weights")
	switch from = hub.NameIn(from); {
	case g.missing == nil:
		if !rundir.IsRun(g.path) && !rundir.IsSweep(g.path) {
			g.model = hub.Local(g.path)
		}
		if g.model != nil {
			g.config, err = g.model.Config(ctx)
		}
		if err != nil && !runs.IsFolder(g.path) {
			c.tell(notice.Notef("unread_config", "%v; the weights are taken without it", err))
			g.model, err = nil, nil
		}
		return g, err
	case MayBeJob(from):
	case strings.Contains(from, "://"):
		g.missing = errors.New("the address is not that of a model's page: name the repository, as in timm/resnet18.a1_in1k, or download the file and name it")
	case !hub.IsName(from) || strings.HasPrefix(from, "runs/"):
		g.missing = fmt.Errorf("%w%s: %s", g.missing, neighbour(from), wantWeights)
	default:
		local := g.missing
		if g.model, g.config, g.missing = c.fromHub(ctx, from, f.Weights.Loaded != job.Loaded{}); g.missing != nil && !strings.Contains(from, "@") {
			g.missing = fmt.Errorf("%w%s, nor such weights from Hugging Face: %w", local, neighbour(from), g.missing)
		}
	}
	return g, ctx.Err()
}

// neighbour suggests a path that is spelled almost like a missing one.
func neighbour(path string) string {
	entries, _ := os.ReadDir(filepath.Dir(path)) // then there is none
	names := lists.Map(entries, os.DirEntry.Name)
	if near := text.ClosestWord(filepath.Base(path), names); near != "" {
		return fmt.Sprintf(" (did you mean %s?)", platform.Quote(filepath.Join(filepath.Dir(path), near)))
	}
	return ""
}

// fromHub opens a repository. For optional, see hub.Hub.
func (c *cache) fromHub(ctx context.Context, name string, optional bool) (*hub.Model, hub.Config, error) {
	h, err := hub.FromEnvironment(Expanded)
	if err != nil {
		return nil, hub.Config{}, err
	}
	h.Offline, h.Optional = h.Offline || c.Offline, optional
	h.Note, h.FetchCommand = c.trouble, c.fetchCommand(name)
	if c.Progress != nil {
		h.Progress = func(done, total int64) { c.Progress(core.StageDownload, done, total) }
	}
	m, err := h.Open(ctx, name)
	if err != nil {
		return nil, hub.Config{}, err
	}
	config, err := m.Config(ctx)
	if err != nil {
		return nil, config, err
	}
	return m, config, nil
}

// resolveWithPublished resolves a job with the address of a published model, and with its config.json.
func (c *cache) resolveWithPublished(r *resolve.Resolution, g *initialWeights) error {
	r.Facts.WeightsAt = g.model.Address
	f := &r.File
	if describesJob, err := c.checkConfig(f, g); !describesJob {
		return cmp.Or(err, r.Resolve())
	}
	if err := c.checkSettings(f, g); err != nil {
		return err
	}
	taken, err := g.resolveWithConfig(r, jobfacts.Published{Model: g.config.Model, Input: g.config.Input, Exact: g.config.Converted != nil})
	if err != nil {
		return fmt.Errorf("config.json of %s: %w", g.model.Name, err)
	}
	if g.config.Converted != nil { // explainConverted states the input
		return nil
	}
	if len(taken) > 0 {
		c.tell(notice.Detailf("published_settings", "as the weights were published: %s", strings.Join(taken, ", ")))
	}
	c.tell(inputNotes(f, g.config.Input)...)
	if g.config.Border && f.Input.Fit == job.FitPad {
		c.tell(notice.Notef("other_padding", "the weights were published with bars of the mean colour (crop_mode border), but the job trains and predicts with black ones"))
	}
	return nil
}

// checkConfig reports whether a published model's config.json describes the job's network and input.
func (c *cache) checkConfig(f *job.File, g *initialWeights) (describesJob bool, _ error) {
	if g.config.Architecture == "" {
		if g.path == "" || rundir.Exists(filepath.Join(g.path, "config.json")) {
			c.tell(notice.Notef("no_config", "found no config.json of timm or Transformers for %s", g.model.Name).
				Advise("check that the job prepares images as the weights need"))
		}
		return false, nil
	}
	// Weights from a file are loaded into whichever network the job names.
	loose := g.path != "" && !runs.IsFolder(g.path) && f.NamesModel()
	complete := f.Weights.Loaded != job.Loaded{} && !f.Overridden("model.weights")
	switch err := g.contradiction(f); {
	case err != nil && !loose:
		return false, err
	case complete:
	case err != nil:
		c.tell(notice.Notef("unused_config", "the config.json beside the weights describes %s, not %s: it is not used", g.config.Architecture, f.Model))
	default:
		return true, nil
	}
	return false, nil
}

// resolveWithConfig resolves a job with the model and the input settings that its weights were published
// with. It returns the settings that the job has taken.
func (g *initialWeights) resolveWithConfig(r *resolve.Resolution, published jobfacts.Published) (taken []string, err error) {
	if !r.File.NamesModel() && g.config.Converted == nil {
		taken = []string{"model=" + published.Model}
	}
	r.Facts.Published = &published
	if err := g.describeModule(r); err != nil {
		return nil, err
	}
	err = r.Resolve()
	return append(taken, lists.Where(published.Input, func(setting string) bool {
		key, value, _ := strings.Cut(setting, "=")
		uncropped := key == "input.fit" && value != r.File.Input.Fit || key == "input.crop_pct" && r.File.Input.CropPct == 0
		return r.File.Origin(key) == job.OriginWeights && !uncropped
	})...), err
}

// checkSettings refuses a published preprocessing that Convoy lacks, unless f has its own. It notes
// unknown settings.
func (c *cache) checkSettings(f *job.File, g *initialWeights) error {
	if keys := g.config.Unknown; len(keys) > 0 {
		c.tell(notice.Notef("unknown_settings", "%s has settings that Convoy does not know and ignores: %s; if the publisher's code reads them, its scores may differ", g.model.Name, lists.First(keys, 10)))
	}
	if len(g.config.OtherInput) == 0 {
		return nil
	}
	lacks := fmt.Sprintf("%s prepares images with %s, which Convoy does not support", g.model.Name, strings.Join(g.config.OtherInput, " and "))
	if !f.Gives("input.resize") || !f.Gives("input.fit") {
		return fmt.Errorf("%s: choose the preprocessing yourself, as in --set input.resize=224 --set input.fit=crop", lacks)
	}
	c.tell(notice.Notef("unsupported_input", "%s: your settings apply instead", lacks))
	return nil
}

// contradiction returns an error if the weights are not for the job's network.
func (g *initialWeights) contradiction(f *job.File) error {
	switch model := g.config.Model; {
	case f.Model == job.Listed: // it may be any network
	case model == "":
		return g.unsupported()
	case f.NamesModel() && model == job.Listed:
		return fmt.Errorf("%s has the layers of %s, but the job's model is %s: leave out the model", g.model.Name, g.config.Architecture, f.Model)
	case f.NamesModel() && f.Model != model:
		return fmt.Errorf("%s has weights of %s, but the job's model is %s: choose model %[2]s, or other weights", g.model.Name, model, f.Model)
	}
	return nil
}

// inputNotes reports the settings that the weights leave unspecified, or that the job contradicts.
func inputNotes(f *job.File, stated []string) (notes notice.List) {
	starts := func(prefix string) func(string) bool {
		return func(setting string) bool { return strings.HasPrefix(setting, prefix) }
	}
	if !slices.ContainsFunc(stated, starts("input.resize=")) && !f.Gives("input.resize") {
		notes = append(notes, notice.Notef("unknown_input_size", "the weights do not say to which size images were brought").Advise("set input.resize and input.fit"))
	}
	if i := slices.IndexFunc(stated, starts("input.normalize=")); i >= 0 && stated[i] != "input.normalize="+f.Input.Normalize {
		notes = append(notes, notice.Notef("other_normalisation", "input.normalize is %s, but the weights were published with %s", f.Input.Normalize, strings.Join(stated[i:], ", ")))
	}
	return notes
}

// published returns the file of a published model's weights, and notes their licence.
func (c *cache) published(ctx context.Context, g *initialWeights) (string, error) {
	if described := g.config.Architecture != "" && g.config.Converted == nil; described || g.path == "" {
		licence, err := g.model.Licence(ctx, g.config)
		switch {
		case err != nil:
			licence = "licence unknown, because the model card cannot be read"
		case licence == "":
			licence = "no licence is stated"
		default:
			licence = "licence " + licence
		}
		c.tell(notice.Notef("licence", "weights %s: %s", platform.Quote(g.model.Name), licence))
	}
	if c.Progress != nil {
		defer c.Progress("", 0, 0)
	}
	return g.model.Weights(ctx)
}
