package job

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/lists"
)

// Optimizer holds the settings of the update, as in PyTorch's torch.optim.
type Optimizer struct {
	Type        string  `json:"type,omitempty"` // names a rule of package optim; a recipe has "" for OptimizerSGD
	LR          float32 `json:"lr"`
	Momentum    float32 `json:"momentum"`
	Nesterov    bool    `json:"nesterov"`
	WeightDecay float32 `json:"weight_decay"`
	DecayBiases bool    `json:"decay_biases"` // false: only weights decay
	ClipNorm    float32 `json:"clip_norm"`    // maximum norm of the whole gradient, as in torch.nn.utils.clip_grad_norm_; 0 means no clipping

	Beta1   Optional `json:"beta1,omitzero"` // see Moments
	Beta2   Optional `json:"beta2,omitzero"`
	Epsilon Optional `json:"epsilon,omitzero"`

	Bias    Role    `json:"bias,omitzero"`
	Scale   Role    `json:"scale,omitzero"`
	Average Average `json:"average,omitzero"` // a job file has it at the top level

	Iterations int `json:"iterations,omitempty"` // see Orthogonalisation
	BlockRows  int `json:"block_rows,omitempty"`
	// BatchNormMomentum replaces every lower momentum of the network's batch normalisations.
	BatchNormMomentum float32 `json:"batchnorm_momentum,omitempty"`

	Dampening float32 `json:"dampening,omitempty"`
	AMSGrad   bool    `json:"amsgrad,omitempty"`
	Centered  bool    `json:"centered,omitempty"`
	ClipValue float32 `json:"clip_value,omitempty"` // as in torch.nn.utils.clip_grad_value_; 0 means no clipping
}

// Role says how the update of biases, or of scales, differs from that of weights.
type Role struct {
	LRFactor    Optional `json:"lr_factor,omitzero"`    // multiplies the learning rate
	WeightDecay Optional `json:"weight_decay,omitzero"` // replaces the optimizer's
}

// These defaults are PyTorch's.
const (
	adamLR     = 0.001
	adamWDecay = 0.01
)

// Moments returns Adam's settings, with PyTorch's defaults for those that are left out. The AdamW
// within Muon has shorter memories. beta2 is also RMSprop's alpha and Adadelta's rho.
func (o Optimizer) Moments() (beta1, beta2, epsilon float32) {
	usual := cmp.Or(o.kind().moments, adamMoments)
	return o.Beta1.Or(usual[0]), o.Beta2.Or(usual[1]), o.Epsilon.Or(usual[2])
}

// Orthogonalisation returns Muon's settings, with the defaults for those that are left out.
func (o Optimizer) Orthogonalisation() (iterations, blockRows int) {
	return cmp.Or(o.Iterations, 5), cmp.Or(o.BlockRows, 64)
}

// These are the limits of package muon.
const maxIterations, maxBlockRows = 6, 1024

func (o Optimizer) muon() bool { return strings.EqualFold(o.Type, OptimizerMuon) }

func (o Optimizer) adam() bool {
	return strings.EqualFold(o.Type, OptimizerAdam) || strings.EqualFold(o.Type, OptimizerAdamW)
}

// adaptive reports whether the optimizer scales each element's step by its past gradients, as Adam does.
func (o Optimizer) adaptive() bool { return !o.sgd() && !o.muon() }

func (o Optimizer) sgd() bool { return o.Type == "" || strings.EqualFold(o.Type, OptimizerSGD) }

// canonical returns the type and its own settings as a recipe has them, so that naming a default does
// not change the hash.
func (o Optimizer) canonical() Optimizer {
	o.Type = strings.ToLower(o.Type)
	if o.sgd() {
		o.Type = ""
	}
	if o.muon() {
		o.Iterations, o.BlockRows = o.Orthogonalisation()
	}
	for i, usual := range o.kind().moments {
		if field := o.adamFields()[i]; usual != 0 {
			*field = Given(field.Or(usual))
		}
	}
	return o
}

func completeOptimizer(r *Recipe, _ *File) { r.Optimizer = r.Optimizer.canonical() }

// adamKeys are the settings that Moments returns. adamFields returns their fields.
var adamKeys = []string{"optimizer.beta1", "optimizer.beta2", "optimizer.epsilon"}

func (o *Optimizer) adamFields() []*Optional { return []*Optional{&o.Beta1, &o.Beta2, &o.Epsilon} }

// checkOptimizer checks the optimizer's keys against each other, and returns the one that is wrong.
func (f File) checkOptimizer() (key string, err error) {
	o, kind := f.Optimizer, f.Optimizer.kind()
	if kind.usualLR != 0 && f.wasParsed() && !f.Gives("optimizer.lr") {
		return "optimizer.type", fmt.Errorf("%s has no tuned learning rate: set optimizer.lr, for example to PyTorch's %v", kind.name, kind.usualLR)
	}
	for _, s := range o.ownSettings() {
		if s.used && kind.lacks(s.key) {
			owners := optimizerNames(lists.Where(optimizerTypes, func(t optimizerType) bool { return !t.lacks(s.key) }))
			other := textIf(s.key == "momentum" && !kind.lacks("beta1"), ", and give optimizer.beta1")
			return "optimizer." + s.key, fmt.Errorf("optimizer.%s is for type %s, not %s: set optimizer.type or leave it out%s", s.key, lists.Or(owners), kind.name, other)
		}
	}
	switch {
	case o.Dampening != 0 && (o.Nesterov || o.Momentum == 0):
		return "optimizer.dampening", errors.New("optimizer.dampening needs a momentum without nesterov: set optimizer.momentum, or leave dampening out")
	case o.ClipValue != 0 && o.muon():
		return "optimizer.clip_value", errors.New("optimizer.clip_value is not for type muon: give optimizer.clip_norm instead")
	case o.Nesterov && o.Momentum == 0:
		return "optimizer.nesterov", errors.New("optimizer.nesterov needs a momentum: set optimizer.momentum, for example to 0.9, or leave nesterov out")
	case o.Average != Average{} && o.Average.Decay == 0:
		return "average", errors.New("average needs a decay: set average.decay, for example to 0.99, or leave average out")
	}
	return "", nil
}

// leaveOptimizer drops the settings of the former type after an override has chosen another.
// Settings from overrides stay, so that Check rejects them.
func (f *File) leaveOptimizer(former Optimizer) {
	o := &f.Optimizer
	if former.muon() != o.muon() { // Muon's settings have other scales, so defaults replace them
		scaled := []string{"optimizer.lr", "optimizer.momentum", "optimizer.nesterov", "optimizer.weight_decay", "optimizer.clip_norm"}
		scaled = slices.DeleteFunc(scaled, f.Overridden)
		f.origin = f.origin.without(scaled...)
		for _, path := range scaled {
			lookup(path).copy(f, &defaultFile)
		}
	}
	for _, s := range o.ownSettings() {
		if o.kind().lacks(s.key) && !former.kind().lacks(s.key) && !f.Overridden("optimizer."+s.key) {
			s.drop()
		}
	}
}

// Average describes an exponential moving average (EMA) of parameters and statistics, which
// evaluations use and which becomes the model. The zero value means none. The average a begins
// as the initial parameters. After training step n of N, counted from 1, if Every divides n,
//
//	a = a + (1 − Decay·(n/N)^Ramp)·(p − a)
type Average struct {
	Decay float32 `json:"decay"`
	Every int     `json:"every,omitempty"` // 0 means 1
	Ramp  int     `json:"ramp,omitempty"`
	// Lookahead then sets p = a (Zhang, Lucas, Hinton and Ba, "Lookahead optimizer", 2019).
	Lookahead bool `json:"lookahead,omitempty"`
}

const maxRamp = 16

// Missed returns Start.Missed for a job of recipe r that continues one of recipe former after
// some epochs.
func (r Recipe) Missed(former Recipe, epochs int) int {
	if r.Optimizer.kind().corrects == "" || len(r.Stages) > 0 || r.Local() {
		return 0
	}
	seen := 0
	sameSlots := former.Optimizer.kind().corrects == r.Optimizer.kind().corrects && former.LowRank == r.LowRank
	if sameSlots && len(former.Stages) == 0 && !former.Local() {
		seen = epochs*former.Sequence().TrainingPerEpoch() - former.Schedule.Start.Missed
	}
	return epochs*r.Sequence().TrainingPerEpoch() - seen
}
