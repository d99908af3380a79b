package prepare

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/gradient"
	"convoy/internal/hub"
	"convoy/internal/job/card"
	"convoy/internal/job/outputs"
	"convoy/internal/job/reading"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// unsupported returns the error for an architecture that is not built in. For timm's, it shows how to
// convert it.
func (g *initialWeights) unsupported() error {
	err := fmt.Errorf("%s has the architecture %s, which Convoy does not have: choose weights of timm's %s, of Transformers' ResNet-18, 34 or 50, or of facebook/dinov2-small or dinov2-base",
		g.model.Name, g.config.Architecture, strings.Join(hub.Architectures(), ", "))
	if !g.config.Timm {
		return err
	}
	name := "hf-hub:" + g.model.Name
	if g.path != "" {
		name = "local-dir:" + g.path
	}
	return errors.Join(err, // a line break within one error would be escaped
		errors.New("or convert the network with these lines of Python, and then give `--weights converted`"),
		errors.New("  import convoy, timm"),
		fmt.Errorf("  net = timm.create_model(%q, pretrained=True)", name),
		errors.New(`  convoy.convert(net, "converted")`))
}

// describeModule adds the facts about converted weights. It reads their layers only for a job without a model.
func (g *initialWeights) describeModule(r *resolve.Resolution) error {
	n := g.config.Converted
	if n == nil {
		return nil
	}
	r.Facts.Module = &jobfacts.Module{ModuleConfig: *n}
	if name := strings.Trim(strings.ToLower(g.config.Architecture), "._-"); jobName.MatchString(name) {
		r.Facts.Module.Name = fmt.Sprintf("%.40s", name)
	}
	if r.File.NamesModel() {
		return nil
	}
	parsed := job.Default()
	if err := parsed.Set("model.layers=" + string(n.Layers)); err != nil {
		return errors.Unwrap(err) // Set repeats all layers in front of the cause
	}
	r.Facts.ModuleLayers = parsed.Layers
	return nil
}

// converted returns the converted network whose layers the job has taken, or nil.
func (p *preparation) converted() *jobfacts.ModuleConfig {
	if p.weights == nil || p.File.Origin("model.layers") != job.OriginWeights {
		return nil
	}
	return p.weights.config.Converted
}

// checkConverted compares the input and the outputs of a converted network with the data set.
func (p *preparation) checkConverted(context.Context) error {
	n := p.converted()
	if n == nil {
		return nil
	}
	d := p.Set.Manifest.ForRecipe()
	height, width := p.File.Input.Size(d)
	own, in := nn.Shape{C: n.Shape[0], H: n.Shape[1], W: n.Shape[2]}, nn.Shape{C: d.Channels, H: height, W: width}
	if n.RepeatsGrey(in.C) {
		in.C = own.C
	}
	fits := n.HasOutputsFor(d.Classes, card.Binary(d.Kind(), d.Classes))
	switch {
	case n.Exact && !fits:
		return failure.Usagef("the module has %s, but the data has %d %s: give its last layer %s, as num_classes=%[2]d does in timm and torchvision%[5]s",
			text.NumberOf(n.Classes, "output"), d.Classes, d.Kind().Noun(d.Classes), text.NumberOf(d.Classes, "output"), offerRegression(n, d))
	case n.LogSoftmax && !d.Kind().Has(target.Probabilities):
		return failure.Usage(d.Kind().Refuse(target.Probabilities, "the module's final log_softmax"))
	case n.Exact && own != in:
		return failure.Usagef("the module takes images of %v, but the job's have %v: give both the same channels and size, as in_chans=%d does in timm", own, in, in.C)
	case own.H != in.H || own.W != in.W:
		p.tell(notice.Notef("converted_for_other_size", "the module was converted for images of %d×%d", own.H, own.W).
			Advise("if its code computes paddings or windows from that size, convert it again with resize=(%d, %d)", in.H, in.W))
	}
	p.tellDecisions()
	if n.UnknownNormalisation && !p.File.Gives("input.normalize") {
		p.tell(notice.Cautionf(reading.Ambiguous, "the module's weights are trained, but their normalisation is unknown, so they get values from 0 to 1").
			Advise("give the mean= and std= of their training (input.mean and input.std); mean=0, std=1 confirms this guess"))
	}
	if n.Exact && p.Set.Manifest.Scales != nil && p.File.Criterion.IsZero() {
		return checkUnits(p.File.Recipe(d), nn.Shape{C: d.Channels, H: height, W: width})
	}
	return nil
}

// offerRegression returns a second remedy for a module with one output, whose labels were read as classes.
func offerRegression(n *jobfacts.ModuleConfig, d job.Data) string {
	if n.Classes > 1 || !d.Kind().Has(target.Classes) {
		return ""
	}
	return "; if the labels are measurements, name them with targets= or target_column="
}

// checkUnits returns an error if no weights can make a module answer in the units of its targets.
func checkUnits(r job.Recipe, in nn.Shape) error {
	layers, err := r.Network()
	if err != nil {
		return failure.Usage(err)
	}
	net, err := nn.Build(layers, in, nn.Options{})
	if err != nil {
		return failure.Usage(err)
	}
	if _, err := outputs.FindHead(layers, net); err != nil {
		return failure.Usagef("the trained module could not answer in the targets' units, because %v: end it with nn.Linear(…, %d), with its bias and without an activation", err, net.Classes())
	}
	return nil
}

// explainConverted says what a PyTorch script would have to do to train like the job.
func (p *preparation) explainConverted(context.Context) error {
	if p.converted() == nil {
		return nil
	}
	r := p.Recipe
	net, err := models.ForRecipe(r)
	if err != nil {
		return err
	}
	if !p.converted().Ready {
		p.tell(notice.Notef("module_input", "the module gets images of %v, %s", net.Input(), preprocessing(r.Input, r.Data.Channels)))
	}
	if len(r.Weights.Freeze) > 0 {
		p.tell(notice.Detailf("frozen_layers", "frozen layers: %s", lists.First(r.Weights.Freeze, 6)))
	}
	asWritten := p.converted().Script && r.MicroBatches == 1
	if note := statisticsNote(r, net.Layout()); note != "" && !asWritten {
		p.tell(notice.Notef("batch_statistics", "%s", note))
	}
	return nil
}

func preprocessing(in job.Input, channels int) (text string) {
	switch in.Normalize {
	case job.NormalizeUnit:
		text = "with values from 0 to 1, as from ToTensor"
	case job.NormalizeImageNet:
		text = "normalised by ImageNet's mean and std"
	case job.NormalizeCustom:
		text = fmt.Sprintf("normalised by mean %v and std %v", in.Mean, in.Std)
	default:
		text = "with input.normalize " + in.Normalize
	}
	if differ := in.Normalize == job.NormalizeImageNet || in.Mean[0] != in.Mean[2]; differ && channels == 1 {
		text += ", averaged over the colours"
	}
	switch {
	case in.Fit == job.FitCrop && in.CropPct != 0:
		text += fmt.Sprintf("; they are centre crops with crop_pct %v", in.CropPct)
	case in.Fit != "":
		text += "; input.fit is " + in.Fit
	}
	return text
}

// statisticsNote says which statistics batch normalisation uses in the job's last stage.
func statisticsNote(r job.Recipe, layout []gradient.Tensor) string {
	if n := len(r.Stages); n > 0 {
		layout, _ = r.Stages[n-1].Layout(layout) // the recipe is checked
	}
	kept := slices.ContainsFunc(layout, func(t gradient.Tensor) bool { return t.Role == gradient.Statistic && t.Frozen })
	note := fmt.Sprintf("batch normalisation measures each of %d micro-batches of %d examples by itself; with micro_batches=1 it measures the whole batch as in PyTorch, but only one worker computes",
		r.MicroBatches, r.Batch/r.MicroBatches)
	switch measures := slices.ContainsFunc(layout, gradient.Tensor.OfBatches); {
	case !measures && kept:
		return "batch normalisation keeps its running statistics, as in eval mode, so micro-batches do not affect it"
	case !measures:
		return ""
	case r.MicroBatches == 1:
		note = "the batch is one micro-batch, so batch normalisation measures all of it, as in PyTorch"
	}
	if kept {
		note += "; frozen layers keep their running statistics, as in eval mode"
	}
	return note
}
