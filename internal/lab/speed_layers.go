package lab

import (
	"cmp"
	"fmt"
	"strings"

	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// A Layer is a convolution or a fully connected layer of a model, or its first layers if the
// kernels compute them together in the lanes.
type Layer struct {
	Model string `json:"model"`
	Name  string `json:"name"` // its place, as in the names of its tensors
	Batch int    `json:"batch"`

	Conv   *kernels.Conv   `json:"convolution,omitempty"`
	Linear *kernels.Linear `json:"fully_connected,omitempty"`

	Stages []kernels.LaneStage `json:"stages,omitempty"`
}

// Shape describes the layer for a table: 96×26×26 → 256, 5×5. A depthwise layer has no arrow.
func (l Layer) Shape() string {
	switch {
	case l.Linear != nil:
		return fmt.Sprintf("%d → %d", l.Linear.I, l.Linear.O)
	case l.Stages != nil:
		s := l.Stages[0].Conv
		o, h, w := l.Stages[len(l.Stages)-1].Out()
		return fmt.Sprintf("%d×%d×%d → %d×%d×%d", s.C, s.H, s.W, o, h, w)
	}
	s := l.Conv
	text, depthwise := fmt.Sprintf("%d×%d×%d", s.C, s.H, s.W), s.Groups == s.C && s.Groups == s.O
	if !depthwise {
		text += fmt.Sprintf(" → %d", s.O)
	}
	text += fmt.Sprintf(", %d×%d", s.KH, s.KW)
	if s.StrideH > 1 {
		text += fmt.Sprintf("/%d", s.StrideH)
	}
	if s.Groups > 1 && !depthwise {
		text += fmt.Sprintf(", %d groups", s.Groups)
	}
	return text
}

// ChosenAlgorithm names the algorithm that computes the layer.
func (l Layer) ChosenAlgorithm(o KernelOptions) string {
	switch {
	case l.Conv != nil:
		return o.convolution(*l.Conv).Algorithm()
	case l.Linear != nil:
		return "matrix product"
	}
	return "lanes"
}

// flops returns the direct algorithm's operations of a direction for the whole batch.
func (l Layer) flops(direction int) int {
	switch {
	case l.Linear != nil:
		return l.Batch * l.Linear.FLOPs()
	case l.Conv != nil:
		return l.Batch * l.Conv.FLOPs()
	}
	forward := 0
	for _, s := range l.Stages {
		forward += s.Conv.FLOPs()
	}
	if direction == backwardWeights { // the data's in it, but for the images'
		return l.Batch * (2*forward - l.Stages[0].Conv.FLOPs())
	}
	return l.Batch * forward
}

// microBatches returns a job's default number of micro-batches for the layer's model and batch.
func (l Layer) microBatches() int {
	return job.MicroBatchesOf(l.Batch, job.DefaultsFor(l.Model, job.Data{}).MicroBatch)
}

// Layers lists the layers of a model, or of all models for "", each geometry
// once. A batch of 0 is each model's DefaultBatch.
func Layers(model string, batch int) ([]Layer, error) {
	var list []Layer
	seen := map[any]bool{}
	for _, name := range names(model) {
		net, err := build(name, nn.Options{})
		if err != nil {
			return nil, err
		}
		for _, l := range layersOf(net, name, cmp.Or(batch, DefaultBatch(name))) {
			if !seen[l.geometry()] {
				seen[l.geometry()] = true
				list = append(list, l)
			}
		}
	}
	return list, nil
}

// layersOf lists all layers of a model's network.
func layersOf(net *nn.Net, model string, batch int) (list []Layer) {
	for _, info := range net.Layers() {
		if info.Conv != nil || info.Linear != nil || info.Stages != nil {
			list = append(list, Layer{Model: model, Name: info.Name, Batch: batch, Conv: info.Conv, Linear: info.Linear, Stages: info.Stages})
		}
	}
	return list
}

// geometry is equal for layers that the kernels compute alike.
func (l Layer) geometry() any {
	switch {
	case l.Conv != nil:
		return *l.Conv
	case l.Linear != nil:
		return *l.Linear
	}
	return fmt.Sprint(l.Stages)
}

// names returns the models that a name selects: all for "".
func names(model string) []string {
	if model == "" {
		return models.Names()
	}
	return []string{model}
}

// DefaultBatch returns the batch size at which a model is measured.
func DefaultBatch(model string) int {
	switch {
	case strings.HasPrefix(model, "lenet"):
		return 256
	case strings.HasPrefix(model, "vgg") && !strings.Contains(model, "/"):
		return 8
	case model == "resnet20" || model == "resnet32" || model == "resnet56":
		return 128
	case model == "resnet50" || model == "densenet121":
		return 16
	}
	return 32
}
