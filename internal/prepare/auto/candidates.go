package auto

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/api"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/prepare/resolve"
	"convoy/internal/zoo"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// A backbone is a pretrained candidate.
type backbone struct {
	model string
	// levels has an entry for each effort. Each takes two to four times the multiply-adds of the one before.
	levels [job.MaxEffort]level
	// The budget may reduce the input's side to a multiple of sideStep, but not below minSide.
	sideStep, minSide int
	// slow says that it predicts too slowly for a student, whose purpose is to be faster than its teacher.
	slow bool
}

// A level is the input size of a backbone, and the effort of its recipe, as in jobfacts.Choice.
type level struct {
	enlargedSide int // the limit for enlarging small images, which adds cost but no detail
	side         int
	largerSide   int // is tried if the backbone learns little
	effort       int
}

// backbones are in the order of preference for a set that is too small to compare them.
var backbones = []backbone{
	{model: "dinov2-small", levels: [...]level{{112, 140, 224, 0}, {224, 224, 448, 0}, {224, 224, 448, 1}, {224, 224, 448, 2}}, sideStep: 14, minSide: 56, slow: true},
	{model: "mobilenet-v3-large", levels: [...]level{{128, 128, 224, 0}, {160, 160, 320, 1}, {192, 192, 384, 2}, {224, 224, 448, 3}}, sideStep: 32, minSide: 64},
}

// Weights returns the addresses of the weights that a choice may download.
func Weights() []string {
	return lists.Map(backbones, func(b backbone) string {
		m, _ := zoo.Find(b.model)
		return m.Pretrained.Address()
	})
}

const (
	// enlargedImages sets the budget for enlarging small images: a backbone may spend the multiply-adds that this
	// many training images take at its level's enlargedSide. At effort 1, that is two to three minutes of one core.
	enlargedImages = 4000
	// minScratchImages is the smallest set on which a network from scratch is tried.
	minScratchImages = 100
)

// A candidate is a network for one job.
type candidate struct {
	jobfacts.Choice
	backbone *backbone // nil for the network from scratch
	excluded string    // why it cannot be chosen, or ""

	// resolve sets these.
	sample        *sample // as it is stored for the candidate's trial
	file          job.File
	height, width int
	multiplyAdds  int

	score score
}

func effortOf(typed job.File) int { return max(1, typed.Effort) }

// candidatesFor returns the candidates that a job's keys allow, of which there is at least one.
func candidatesFor(typed job.File) (all []*candidate) {
	effort := effortOf(typed)
	for i, b := range backbones {
		if b.slow && typed.Teacher.From != "" {
			continue
		}
		l := b.levels[effort-1]
		all = append(all, &candidate{Choice: jobfacts.Choice{Model: b.model, Side: l.side, Effort: l.effort}, backbone: &backbones[i]})
	}
	if !needsWeights(typed) {
		all = append(all, &candidate{Choice: jobfacts.Choice{Effort: effort}})
	}
	return all
}

func needsWeights(typed job.File) bool { return typed.Pretrained || len(typed.Weights.Freeze) > 0 }

func (k *candidate) name() string { return cmp.Or(k.Model, jobfacts.FastNetwork) }

// describe names a candidate with its input, because a backbone may have been tried with two.
func (k *candidate) describe() string {
	return fmt.Sprintf("%s at %d×%d pixels", k.name(), k.height, k.width)
}

// fitBudget reduces a backbone's input if enlarging the images would cost too much, and excludes a candidate that
// does not suit the set's size. It never reduces the input below the images' own size.
func (k *candidate) fitBudget(typed job.File, s *sample) {
	b := k.backbone
	if b == nil {
		if s.ofImages < minScratchImages {
			k.excluded = fmt.Sprintf("training from scratch needs at least %d images", minScratchImages)
		}
		return
	}
	if typed.Gives("input.resize") {
		return
	}
	enlarged := b.levels[effortOf(typed)-1].enlargedSide
	affordable := min(enlarged, int(float64(enlarged)*math.Sqrt(enlargedImages/float64(s.ofImages))))
	if max(affordable, s.side) < b.minSide && !needsWeights(typed) {
		k.excluded = fmt.Sprintf("enlarging %d images of %d pixels for it would take too long", s.ofImages, s.side)
		return
	}
	steps := max(affordable/b.sideStep, (s.side+b.sideStep-1)/b.sideStep)
	k.Side = min(k.Side, max(b.minSide, steps*b.sideStep))
}

// enter gives a resolution the facts that it would have if the candidate had won.
func (k *candidate) enter(r *resolve.Resolution) {
	choice := k.Choice
	r.Facts.Choice, r.Facts.FindsWeights, r.Facts.Published = &choice, true, nil
	if k.backbone != nil {
		m, _ := zoo.Find(k.Model) // so the images can be read and the candidates checked before anything is downloaded
		r.Facts.Published = &jobfacts.Published{Model: k.Model, Input: m.Pretrained.InputSettings()}
	}
}

// resolve completes the user's job with the candidate. It returns an error if the job's own keys do not suit the
// candidate.
func (k *candidate) resolve(typed job.File, images storedImages) error {
	r, s := images.facts, images.sample
	k.sample = s
	withoutImages := resolve.NewResolution(typed) // r's images are stored for another candidate, which gives the job an input.fit
	k.enter(&withoutImages)
	if err := withoutImages.Resolve(); err != nil {
		return err
	}
	if err := withoutImages.File.Check(); err != nil {
		return err
	}
	k.enter(&r)
	r.SetData(images.set.Manifest)
	if err := r.Resolve(); err != nil {
		return err
	}
	d := r.Recipe.Data
	k.file = r.File
	if k.backbone == nil && s.height > 0 { // its own job stores images of one size as they are
		d.Height, d.Width, d.Photos = s.height, s.width, job.Reduction{}
		k.file = resolve.FillDefaultsUnchecked(k.file, d)
	}
	net, err := models.ForRecipe(k.file.Recipe(d))
	if err != nil {
		return err
	}
	k.height, k.width = k.file.Input.Resized(d)
	k.multiplyAdds = net.MACs()
	return nil
}

// trainsAllLayers reports whether the candidate's job freezes nothing.
func (k *candidate) trainsAllLayers() bool { return len(k.file.Weights.Freeze) == 0 }

// sharedKeys are those of the user's keys that a trial takes too, because they change what a network sees.
var sharedKeys = []string{"input.fit", "input.crop_pct", "input.filter", "precision"}

// trialKeys returns the job of the candidate's trial, as overrides. It has the default recipe, because the user's
// was meant for the whole set.
func (k *candidate) trialKeys() []string {
	s := k.sample
	keys := []string{fmt.Sprintf("input.resize=%dx%d", k.height, k.width)}
	if k.backbone == nil {
		keys = append(keys, "model.pretrained=false", fmt.Sprint("effort=", k.Effort), fmt.Sprint("data.folds=", scratchFolds), "input.fit="+job.FitSquash)
		if k.file.Gives("epochs") { // few epochs harm this candidate most; an effort gives a smaller set more in the same way
			more := math.Sqrt(float64(s.ofImages) / float64(s.set.Train.Len()))
			keys = append(keys, fmt.Sprint("epochs=", int(float64(k.file.Epochs)*more)))
		}
	} else {
		keys = append(keys, "model="+k.Model, "model.pretrained=true", "model.freeze="+nn.Backbone, fmt.Sprint("data.folds=", s.set.Manifest.Folds))
	}
	typed := lists.Where(k.file.Values(), func(v job.Value) bool { return v.Origin == job.OriginTyped && slices.Contains(sharedKeys, v.Key) })
	return append(keys, lists.Map(typed, func(v job.Value) string { return v.Key + "=" + v.Value })...)
}

// row returns the candidate as users see it.
func (k *candidate) row(chosen bool) *api.Candidate {
	row := &api.Candidate{Model: k.name(), Pretrained: k.backbone != nil, Chosen: chosen}
	if k.excluded != "" && !chosen {
		row.Excluded = k.excluded
		return row
	}
	row.Height, row.Width, row.Macs = uint32(k.height), uint32(k.width), uint64(k.multiplyAdds)
	row.Score, row.ScoredImages = k.score.value, uint32(k.score.images)
	return row
}
