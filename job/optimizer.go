package job

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Optimizer holds the settings of the update, as in PyTorch's torch.optim.SGD, Adam, AdamW and Muon.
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
}

// Role says how the update of biases, or of scales, differs from that of weights.
type Role struct {
	LRFactor    Optional `json:"lr_factor,omitzero"`    // multiplies the learning rate
	WeightDecay Optional `json:"weight_decay,omitzero"` // replaces the optimizer's
}

// These are the types of optimizers.
const (
	OptimizerSGD   = "sgd" // the default
	OptimizerAdam  = "adam"
	OptimizerAdamW = "adamw"
	OptimizerMuon  = "muon"
)

// These defaults are PyTorch's.
const (
	adamLR     = 0.001
	adamWDecay = 0.01
)

// Moments returns Adam's settings, with PyTorch's defaults for those that are left out. The AdamW
// within Muon has shorter memories.
func (o Optimizer) Moments() (beta1, beta2, epsilon float32) {
	if o.muon() {
		return o.Beta1.Or(0.8), o.Beta2.Or(0.95), o.Epsilon.Or(1e-8)
	}
	return o.Beta1.Or(0.9), o.Beta2.Or(0.999), o.Epsilon.Or(1e-8)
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
	if o.adam() || o.muon() {
		beta1, beta2, epsilon := o.Moments()
		o.Beta1, o.Beta2, o.Epsilon = Given(beta1), Given(beta2), Given(epsilon)
	}
	return o
}

func completeOptimizer(r *Recipe, _ *File) { r.Optimizer = r.Optimizer.canonical() }

// adamKeys are the settings that Adam and Muon have. adamFields returns their fields.
var adamKeys = []string{"optimizer.beta1", "optimizer.beta2", "optimizer.epsilon"}

func (o *Optimizer) adamFields() []*Optional { return []*Optional{&o.Beta1, &o.Beta2, &o.Epsilon} }

// muonKeys are the settings that only Muon has. muonFields returns their fields.
var muonKeys = []string{"optimizer.iterations", "optimizer.block_rows"}

func (o *Optimizer) muonFields() []*int { return []*int{&o.Iterations, &o.BlockRows} }

// check checks the keys against each other, and returns the one that is wrong.
func (o Optimizer) check() (key string, err error) {
	for i, key := range adamKeys {
		if o.adamFields()[i].given && o.sgd() {
			return key, fmt.Errorf("%s is for types adam, adamw and muon, not sgd: set optimizer.type or leave it out", key)
		}
	}
	for i, key := range muonKeys {
		if *o.muonFields()[i] != 0 && !o.muon() {
			return key, fmt.Errorf("%s is for type muon, not %s: set optimizer.type or leave it out", key, cmp.Or(o.Type, OptimizerSGD))
		}
	}
	switch {
	case o.adam() && o.Momentum != 0:
		return "optimizer.momentum", fmt.Errorf("optimizer.momentum is for type sgd, not %s: leave it out, or give optimizer.beta1", o.Type)
	case o.adam() && o.Nesterov:
		return "optimizer.nesterov", fmt.Errorf("optimizer.nesterov is for type sgd, not %s: leave it out", o.Type)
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
		f.origin = f.origin.without(slices.DeleteFunc(scaled, f.Overridden)...)
		if !f.Overridden("optimizer.weight_decay") {
			o.WeightDecay = 0
		}
		o.Nesterov = o.Nesterov && f.Overridden("optimizer.nesterov")
	}
	for i, key := range muonKeys {
		if former.muon() && !o.muon() && !f.Overridden(key) {
			*o.muonFields()[i] = 0
		}
	}
	switch {
	case (former.sgd() || former.muon()) && o.adam():
		if !f.Overridden("optimizer.momentum") {
			o.Momentum = 0
		}
		o.Nesterov = o.Nesterov && f.Overridden("optimizer.nesterov")
	case (former.adam() || former.muon()) && o.sgd():
		for i, key := range adamKeys {
			if !f.Overridden(key) {
				*o.adamFields()[i] = Optional{}
			}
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
	if r.Optimizer.sgd() || len(r.Stages) > 0 || r.Local() {
		return 0
	}
	seen := 0
	sameSlots := !former.Optimizer.sgd() && former.Optimizer.muon() == r.Optimizer.muon()
	if sameSlots && len(former.Stages) == 0 && !former.Local() {
		seen = epochs*former.Sequence().TrainingPerEpoch() - former.Schedule.Start.Missed
	}
	return epochs*r.Sequence().TrainingPerEpoch() - seen
}
