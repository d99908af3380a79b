package scoring

import (
	"slices"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/job/card"
	"convoy/internal/job/coding"
	"convoy/internal/modelfile"
	"convoy/internal/notice"
	"convoy/internal/numeric/floats"
	"convoy/internal/target"
	"convoy/job"
	"convoy/models"
)

// Card says how to use the network. It is the card of its file, with the names, thresholds and
// calibration that have been set since, and with the ranges of its numeric targets if those are known. For the
// checkpoint of an earlier release it follows from the data set.
func (t *Network) Card() (_ *card.Card, err error) {
	base := t.card
	if base == nil {
		if base, err = t.cardOfData(); err != nil {
			return nil, err
		}
	}
	c := *base
	c.Thresholds, c.Calibration = t.thresholds, t.calibration
	c.Positive, c.ChosenOn, c.WantedSensitivity, c.Cautions = t.positive, t.chosenOn, t.wantedSensitivity, t.recorded
	if t.KnowsNames() || !t.numbered() {
		c.Classes = t.names
	}
	if c.Scales != nil && c.Ranges == nil {
		c.Ranges = t.trainedRanges()
	}
	return &c, nil
}

// trainedRanges returns the range of each numeric target in the training examples. It returns nil if their data
// set is not found, because a model must work without it.
func (t *Network) trainedRanges() []target.Range {
	if t.search() != nil || t.manifest == nil {
		return nil
	}
	return t.manifest.Ranges
}

func (t *Network) cardOfData() (*card.Card, error) {
	in, mean, std, err := t.input()
	if err != nil {
		return nil, err
	}
	c := card.New(t.Recipe, t.Step, in, nil, mean, std)
	if form, ok := t.figures(); ok {
		c.Input.Figure.Box = form.Box
	}
	return c, nil
}

// RecordedCautions returns those that the network's file has.
func (t *Network) RecordedCautions() notice.List { return t.recorded }

// RecordCautions sets the cautions that an export of the network will have.
func (t *Network) RecordCautions(cautions notice.List) { t.recorded = cautions }

// Unlike says how the values in the files of another set differ from those of the training files, and what to do.
// It is "" if they do not.
func (t *Network) Unlike(set *core.Set) string {
	if t.TrainedOn(set.Manifest) {
		return ""
	}
	return t.TrainedFiles().Notice(core.CodingOf(set), set.Manifest.Values.Intensity)
}

// TrainedFiles says what is known about the values in the training files.
func (t *Network) TrainedFiles() coding.Trained {
	if t.card != nil {
		return t.card.Input.Trained()
	}
	return coding.Trained{Window: t.Recipe.Data.Values.Intensity}
}

// KnowsNames reports whether the network's file, its data set or the user has named its classes.
func (t *Network) KnowsNames() bool { return t.ownNames || t.manifest != nil }

// numbered reports whether each class has its number as its name.
func (t *Network) numbered() bool {
	return slices.Equal(t.names, ClassNamesOf(core.Manifest{Classes: len(t.names)}))
}

// PublishedData is a recipe's placeholder for the unknown data on which pretrained weights were
// trained. Other sets are read for them as photos. in needs a size.
func PublishedData(in job.Input, channels, classes int) job.Data {
	const examples = 1 << 10 // enough for a batch
	return job.Data{
		Name: "published", Manifest: digest.Sum{}.String(), Train: examples, Test: examples, Classes: classes,
		Channels: channels, Height: in.Height, Width: in.Width, Photos: job.Reduction{Side: core.SideFor(in)},
	}
}

// Published returns the network of weights that were trained elsewhere. It reads full-size photos.
// r has PublishedData and a normalisation, and name is for messages. With border, job.FitBorder
// replaces its fit. scales is nil except for regression.
func Published(name string, r job.Recipe, params []float32, scales []target.Scale, border bool) (*Network, error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return nil, err
	}
	c, err := modelfile.CardOfRecipe(r, 0)
	if err != nil {
		return nil, err
	}
	c.Input = card.Whole(r.Input, c.Input.Mean, c.Input.Std)
	c.Scales = scales
	if border {
		c.Input.Fit = job.FitBorder
	}
	return OfModel(name, modelfile.Model{Recipe: r, Digest: digest.Of(floats.Bytes(params)), Net: net, Params: params, Card: c})
}

// IsPublished reports whether the network is that of Published, or an export of it.
func (t *Network) IsPublished() bool { return IsPublished(t.Recipe) }

// IsPublished reports whether a recipe has PublishedData.
func IsPublished(r job.Recipe) bool { return r.Data.Manifest == digest.Sum{}.String() }
