package scoring

import (
	"fmt"

	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// Summary describes a model layer by layer. It is what `model summary -o json` prints.
type Summary struct {
	Model       string         `json:"model"`
	Input       [3]int         `json:"input"`               // channels, height, width
	Bands       string         `json:"bands,omitempty"`     // that a trained network reads
	Intensity   string         `json:"intensity,omitempty"` // its window
	Classes     int            `json:"classes"`
	Targets     []string       `json:"target_names,omitempty"` // of a trained regression network
	Algorithm   string         `json:"algorithm"`              // auto or direct
	Params      int            `json:"params"`                 // that are trained
	FixedParams int            `json:"fixed_params"`
	MACs        int            `json:"macs"`
	Layers      []LayerSummary `json:"layers,omitempty"`
	Plan        *nn.Plan       `json:"plan,omitempty"`
	Batch       int            `json:"batch,omitempty"`
	Memory      *MemorySummary `json:"memory,omitempty"`
	Defaults    *Defaults      `json:"defaults,omitempty"` // of a named model
	Pretrained  *Pretrained    `json:"pretrained,omitempty"`
}

// Pretrained names the weights that model.pretrained takes.
type Pretrained struct {
	Repository string `json:"repository"`
	Commit     string `json:"commit"`
	SHA256     string `json:"digest"` // of the file
	Licence    string `json:"license"`
}

// Defaults are the values of a job without a learning rate, named like the job file's keys.
type Defaults struct {
	LR        float32 `json:"optimizer.lr"` // for a batch of 256
	Momentum  float32 `json:"optimizer.momentum"`
	ClipNorm  float32 `json:"optimizer.clip_norm"`
	Schedule  string  `json:"schedule.type"`
	Init      string  `json:"model.init"`
	Normalize string  `json:"input.normalize"`
}

func (d Defaults) String() string {
	return fmt.Sprintf("optimizer.lr %g, optimizer.momentum %g, optimizer.clip_norm %g, schedule %s, model.init %s, input.normalize %s",
		d.LR, d.Momentum, d.ClipNorm, d.Schedule, d.Init, d.Normalize)
}

// LayerSummary describes one layer.
type LayerSummary struct {
	Name           string `json:"name"`
	Type           string `json:"type"`
	Layer          string `json:"description"` // with its settings
	Depth          int    `json:"depth"`       // the number of blocks around it; a block's own entry follows its layers
	Output         [3]int `json:"output"`      // channels, height, width
	Params         int    `json:"params"`
	FixedParams    int    `json:"fixed_params"`
	MACs           int    `json:"macs"`
	ReceptiveField int    `json:"receptive_field"`
	Stride         int    `json:"stride"`
	Algorithm      string `json:"algorithm"`        // "" if there is no choice
	Activations    int    `json:"activation_bytes"` // bytes of the output for one example; 0 if it is not stored
}

// MemorySummary is in bytes.
type MemorySummary struct {
	Parameters          int `json:"parameter_bytes"`
	Gradient            int `json:"gradient_bytes"`
	Packed              int `json:"packed_bytes"`
	Activations         int `json:"activation_bytes"`
	ActivationGradients int `json:"activation_gradient_bytes"`
	Total               int `json:"total_bytes"`
}

// SummaryOptions say for which data and settings a model is summarised.
type SummaryOptions struct {
	Input     nn.Shape
	Classes   int
	Batch     int    // 0 leaves out the memory
	Algorithm string // job.AlgorithmAuto or job.AlgorithmDirect
	Precision string // as in a recipe
	LowRank   int    // as in a recipe; it shrinks the gradient
	Plan      bool   // adds the operators that run
}

// Summarize builds a model and describes it.
func Summarize(m models.Model, o SummaryOptions) (Summary, error) {
	net, err := m.Build(o.Classes, o.Input, models.OptionsOf(job.Recipe{Algorithm: o.Algorithm, Precision: o.Precision}))
	if err != nil {
		return Summary{}, fmt.Errorf("model %s: %w", m.Name, err)
	}
	s := Summary{
		Model: m.Name, Input: dims(o.Input), Classes: net.Classes(), Algorithm: o.Algorithm,
		Params: net.NumParams() - net.NumStatistics(), MACs: net.MACs(), Batch: o.Batch,
	}
	if m.Name != job.Listed {
		own := job.DefaultsFor(m.Name, job.Data{})
		s.Defaults = &Defaults{own.LR, own.Momentum, own.ClipNorm, own.Schedule, own.Init, own.Normalize}
	}
	if pin := m.Pretrained; pin.Repository != "" {
		s.Pretrained = &Pretrained{pin.Repository, pin.Commit, pin.SHA256, pin.Licence}
	}
	for _, l := range net.Layers() {
		activations := floatBytes * l.Out.Len()
		if l.Algorithm == "fused" {
			activations = 0
		}
		s.FixedParams += l.Fixed
		s.Layers = append(s.Layers, LayerSummary{
			l.Name, l.Type, l.Layer, l.Depth, dims(l.Out), l.Params, l.Fixed, l.MACs, l.ReceptiveField, l.Stride, l.Algorithm, activations,
		})
	}
	if o.Plan {
		s.Plan = net.Plan()
	}
	if o.Batch > 0 {
		b := net.Memory(o.Batch, job.Default().MicroBatches)
		recipe := job.Recipe{Batch: o.Batch}
		recipe.LowRank = o.LowRank
		form := recipe.WithFactors(net.Layout()).Form(net.Layout())
		b.Gradient = floatBytes * form.Len(o.Batch)
		s.Memory = &MemorySummary{b.Parameters, b.Gradient, b.Packed, b.Activations, b.Gradients, b.Total()}
	}
	return s, nil
}

func dims(s nn.Shape) [3]int { return [3]int{s.C, s.H, s.W} }
