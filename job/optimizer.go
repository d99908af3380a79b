package job

import (
	"errors"
	"fmt"
	"strings"
)

// Optimizer holds the settings of the update, as in PyTorch's torch.optim.SGD, Adam and AdamW.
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
)

// These defaults are PyTorch's.
const (
	adamLR     = 0.001
	adamWDecay = 0.01
)

// Moments returns Adam's settings, with PyTorch's defaults for those that are left out.
func (o Optimizer) Moments() (beta1, beta2, epsilon float32) {
	return o.Beta1.Or(0.9), o.Beta2.Or(0.999), o.Epsilon.Or(1e-8)
}

func (o Optimizer) adam() bool {
	return strings.EqualFold(o.Type, OptimizerAdam) || strings.EqualFold(o.Type, OptimizerAdamW)
}

func (o Optimizer) sgd() bool { return o.Type == "" || strings.EqualFold(o.Type, OptimizerSGD) }

// canonical returns the form for a recipe, in which naming a default does not change the hash.
func (o Optimizer) canonical() Optimizer {
	if o.Type = strings.ToLower(o.Type); o.sgd() {
		o.Type = ""
	}
	if o.adam() {
		beta1, beta2, epsilon := o.Moments()
		o.Beta1, o.Beta2, o.Epsilon = Given(beta1), Given(beta2), Given(epsilon)
	}
	for _, r := range []*Role{&o.Bias, &o.Scale} {
		if r.LRFactor == Given(1) {
			r.LRFactor = Optional{}
		}
	}
	if o.Average.Every == 1 {
		o.Average.Every = 0
	}
	return o
}

// adamKeys returns the settings that only Adam has, by their keys.
func (o *Optimizer) adamKeys() ([]string, []*Optional) {
	return []string{"optimizer.beta1", "optimizer.beta2", "optimizer.epsilon"}, []*Optional{&o.Beta1, &o.Beta2, &o.Epsilon}
}

// check checks the keys against each other, and returns the one that is wrong.
func (o Optimizer) check() (key string, err error) {
	keys, values := o.adamKeys()
	for i, key := range keys {
		if values[i].given && o.sgd() {
			return key, fmt.Errorf("%s is for types adam and adamw, not sgd: set optimizer.type or leave it out", key)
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
	switch {
	case former.sgd() && o.adam():
		if !f.Overridden("optimizer.momentum") {
			o.Momentum = 0
		}
		o.Nesterov = o.Nesterov && f.Overridden("optimizer.nesterov")
	case former.adam() && o.sgd():
		keys, values := o.adamKeys()
		for i, key := range keys {
			if !f.Overridden(key) {
				*values[i] = Optional{}
			}
		}
	}
}

// adapt returns the settings for this type of optimizer, given those for SGD, and the learning
// rate for a batch size.
func (o Optimizer) adapt(s Defaults, batch int) (Defaults, float32) {
	if !o.adam() {
		return s, s.Rate(batch)
	}
	s.Momentum, s.ClipNorm = 0, 0
	return s, adamLR
}

func (o Optimizer) write(line func(string, ...any)) {
	line("optimizer:\n  lr: %s", short(o.LR))
	if !o.adam() {
		line("  momentum: %s\n  nesterov: %t", short(o.Momentum), o.Nesterov)
	}
	line("  weight_decay: %s\n  decay_biases: %t\n  clip_norm: %s", short(o.WeightDecay), o.DecayBiases, short(o.ClipNorm))
	if o.Type != "" {
		line("  type: %s", quoted(o.Type))
	}
	o.Beta1.write(line, "  beta1")
	o.Beta2.write(line, "  beta2")
	o.Epsilon.write(line, "  epsilon")
	o.Bias.write(line, "bias")
	o.Scale.write(line, "scale")
	o.Average.write(line)
}

func (r Role) write(line func(string, ...any), name string) {
	if r != (Role{}) {
		line("  %s:", name)
		r.LRFactor.write(line, "    lr_factor")
		r.WeightDecay.write(line, "    weight_decay")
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

func (a Average) write(line func(string, ...any)) {
	if a == (Average{}) {
		return
	}
	line("average:\n  decay: %s\n  ramp: %d\n  lookahead: %t", short(a.Decay), a.Ramp, a.Lookahead)
	if a.Every != 0 {
		line("  every: %d", a.Every)
	}
}

// Missed returns Start.Missed for a job of recipe r that continues one of recipe former after
// some epochs.
func (r Recipe) Missed(former Recipe, epochs int) int {
	if !r.Optimizer.adam() || len(r.Stages) > 0 || r.Local() {
		return 0
	}
	seen := 0
	if former.Optimizer.adam() && len(former.Stages) == 0 && !former.Local() {
		seen = epochs*former.Sequence().TrainingPerEpoch() - former.Schedule.Start.Missed
	}
	return epochs*r.Sequence().TrainingPerEpoch() - seen
}
