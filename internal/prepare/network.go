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

	"convoy/checkpoint"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/classnames"
	"convoy/internal/formats/rundir"
	"convoy/internal/hub"
	"convoy/internal/jobfacts"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
	"convoy/weights"
)

// isRepository reports whether a name means a repository of Hugging Face. ORG/NAME is treated as a path if
// there is a folder ORG, unless it has a revision.
func isRepository(name string) bool {
	name = hub.NameIn(name)
	org, _, _ := strings.Cut(name, "/")
	return hub.IsName(name) && (strings.Contains(name, "@") || org != "runs" && !rundir.Exists(org))
}

// IsPublished reports whether a name can only mean pretrained weights: a download of them, or a repository.
func IsPublished(ctx context.Context, name string) bool {
	if !rundir.Exists(name) {
		return isRepository(name)
	}
	file := name
	if runs.IsFolder(name) {
		file = filepath.Join(name, rundir.Model)
	}
	m := hub.Local(name)
	if m == nil || runs.Resumable(name) || IsOurs(file) {
		return false
	}
	config, err := m.Config(ctx)
	return err != nil || config.Architecture != ""
}

// IsOurs reports whether a file describes its own network: a checkpoint or an export.
func IsOurs(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	_, err := checkpoint.Recipe(path)
	return err == nil || scoring.IsExport(path)
}

// Network opens pretrained weights for inference. name is a value of model.weights, or a model with
// pinned weights. settings are job file overrides for values that config.json lacks.
func (o Opener) Network(ctx context.Context, name string, settings ...string) (*scoring.Network, error) {
	from := name
	if !rundir.Exists(name) {
		from = cmp.Or(resolve.PinOf(name), name)
	}
	f, err := job.ParseOverrides(append(slices.Clip(settings), "model.weights="+from)...)
	if err != nil {
		return nil, failure.Usage(err)
	}
	r := resolve.NewResolution(f)
	t, err := newCache(o).network(ctx, name, &r)
	if ctx.Err() != nil {
		return nil, weightsError(ctx, &f, err)
	}
	return t, failure.Usage(err)
}

func (c *cache) network(ctx context.Context, name string, r *resolve.Resolution) (*scoring.Network, error) {
	f := &r.File
	g, err := c.find(ctx, f)
	if err != nil {
		return nil, err
	}
	if g.model == nil && g.missing != nil {
		return nil, g.missing
	}
	if err := c.resolveForInference(name, r, g); err != nil {
		return nil, err
	}
	if g.model != nil {
		if g.path, err = c.published(ctx, g); err != nil {
			return nil, err
		}
	}
	s, err := weights.Open(g.path)
	if err != nil {
		return nil, err
	}
	g.describe(s)
	load := s.Network
	if c.Backbone {
		load = s.Backbone
	}
	n, err := load(*f)
	if err != nil {
		return nil, fmt.Errorf("weights %s: %w", platform.Quote(name), err)
	}
	c.tell(n.Notices...)
	n.Recipe.Data.Target = cmp.Or(n.Recipe.Data.Target, string(g.config.Kind))
	t, err := scoring.Published(name, n.Recipe, n.Params, s.Scales, g.config.Border && !f.Gives("input.fit"))
	if err != nil || g.model == nil {
		return t, err
	}
	t.SetThresholds(g.config.Thresholds)
	if names, err := g.model.Classes(ctx, t.Net.Classes()); err == nil {
		t.SetClassNames(names.Names, names.IDs)
	} else if !errors.Is(err, classnames.ErrNone) {
		c.tell(notice.Notef("unread_classes", "%v", err))
	}
	if d := g.config.Decision; d != nil && t.Binary() {
		if err := t.SetPositive(t.ClassNames()[d.Positive]); err != nil {
			return nil, err
		}
		t.SetThreshold(d.Threshold)
	}
	return t, nil
}

// torchvisionInput is how torchvision brings a photo to the size of its ImageNet weights.
var torchvisionInput = []string{"input.fit=" + job.FitCrop, "input.crop_pct=0.875", "input.filter=" + job.FilterBilinear}

// resolveForInference resolves a job with the model and the preprocessing of its weights. If a config.json omits them,
// the user must supply them. Weights without one are assumed to follow torchvision's convention.
func (c *cache) resolveForInference(name string, r *resolve.Resolution, g *initialWeights) error {
	f := &r.File
	model, input, origin := g.config.Model, g.config.Input, "as the weights were published: "
	switch described := g.config.Architecture != ""; {
	case described && model == "":
		return g.contradiction(f)
	case described && f.NamesModel() && f.Model != model:
		return fmt.Errorf("the config.json of %s describes %s: leave out --model", platform.Quote(name), model)
	case len(g.config.OtherOutput) > 0:
		return fmt.Errorf("%s has %s, so its outputs are not the scores of its classes: fine-tune it with `coordinator train --weights %[1]s`", platform.Quote(name), strings.Join(g.config.OtherOutput, " and "))
	case !described && !f.NamesModel():
		return fmt.Errorf("%s has no config.json that names its network: name it with --model", platform.Quote(name))
	case g.config.Converted != nil:
		origin = "as the module was converted: "
	case !described:
		m, err := models.Lookup(f.Model)
		if err != nil {
			return err
		}
		input = append([]string{fmt.Sprintf("input.resize=%dx%d", m.Input.H, m.Input.W)}, torchvisionInput...)
		origin = "no config.json says how photos were fitted, so this follows torchvision unless --set says otherwise: "
	}
	if err := c.checkSettings(f, g); err != nil {
		return err
	}
	taken, err := g.resolveWithConfig(r, jobfacts.Published{Model: model, Input: input, Exact: true})
	if i := slices.Index(taken, "input.fit="+job.FitPad); i >= 0 && g.config.Border {
		taken[i] += " with bars of the mean colour"
	}
	switch {
	case err != nil:
		return fmt.Errorf("config.json of %s: %w", platform.Quote(name), err)
	case f.Input.Height == 0:
		return fmt.Errorf("%s does not specify the input size: give it as in --set input.resize=224 --set input.fit=crop", platform.Quote(name))
	case g.config.Architecture != "" && f.Input.Normalize == job.NormalizeAuto && !f.Gives("input.normalize"):
		return fmt.Errorf("%s does not say how pixels were normalised: give it as in --set input.normalize=imagenet", platform.Quote(name))
	case len(taken) > 0:
		c.tell(notice.Detailf("published_settings", "%s%s", origin, strings.Join(taken, ", ")))
	}
	return nil
}
