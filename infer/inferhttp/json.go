package inferhttp

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"image/jpeg"
	"net/http"
	"slices"

	"convoy/infer"
	"convoy/internal/text"
)

// predictionJSON is a class in an answer.
type predictionJSON struct {
	Label string  `json:"label"`
	Score float64 `json:"score"`
	Class *int    `json:"class,omitempty"` // only from /explain
	// Only for a model with decision thresholds. Threshold is a probability.
	Threshold      *float64 `json:"threshold,omitempty"`
	AboveThreshold *bool    `json:"above_threshold,omitempty"`
	// Only for a model that marks unfamiliar images. They are about the image, but each class repeats
	// them, because Hugging Face's clients want a list.
	Unfamiliar *bool    `json:"unfamiliar,omitempty"`
	Distance   *float32 `json:"distance,omitempty"`
	// Warning is repeated likewise. It says why the image's values may not suit the model.
	Warning string `json:"warning,omitempty"`
}

// valuesJSON is a regression model's answer. Hugging Face has no such task.
type valuesJSON struct {
	Values []valueJSON `json:"values,omitempty"`
	// Only for a model that marks unfamiliar images.
	Unfamiliar *bool    `json:"unfamiliar,omitempty"`
	Distance   *float32 `json:"distance,omitempty"`
	Warning    string   `json:"warning,omitempty"`
}

type valueJSON struct {
	Name       string  `json:"name"`
	Value      float64 `json:"predicted_value"`
	Rounded    string  `json:"rounded,omitempty"` // only from /explain
	OutOfRange bool    `json:"out_of_range,omitempty"`
}

func (t *ticket) values(a infer.Answer) (j valuesJSON) {
	for _, v := range a.Values() {
		j.Values = append(j.Values, valueJSON{v.Name, v.Value, text.If(t.explain, v.Rounded()), v.OutOfRange})
		j.Warning = a.Image.Unlike
	}
	if t.marks && j.Values != nil { // a classifier has these fields in its predictions
		j.Unfamiliar, j.Distance = &a.Unfamiliar, &a.Distance
	}
	return j
}

// result returns the answer of /predict.
func (t *ticket) result() any {
	if list := t.predictions(t.answer); list != nil {
		return list
	}
	return t.values(t.answer)
}

// defaultTop is that of Hugging Face's pipeline.
const defaultTop = 5

// predictions lists the best classes. For a multi-label model the pipeline gives sigmoids, and so
// do we. Without top_k the list also has all further labels, so that none is lost.
func (t *ticket) predictions(a infer.Answer) (list []predictionJSON) {
	var classes []infer.Class
	if t.top == 0 {
		classes = a.Leading(defaultTop)
	} else {
		classes = a.Top(t.top)
	}
	var softmax []float64
	if t.function == "softmax" {
		softmax = t.temperature.Softmax(a.Scores)
	}
	for _, c := range classes {
		p := predictionJSON{Label: c.Name, Score: c.Probability, Warning: a.Image.Unlike}
		switch t.function {
		case "softmax":
			p.Score = softmax[c.Index]
		case "sigmoid":
			p.Score = t.temperature.Sigmoid(c.Score)
		case "none":
			p.Score = float64(c.Score)
		}
		if t.explain {
			p.Class = &c.Index
		}
		if t.thresholded {
			p.Threshold, p.AboveThreshold = &c.Threshold, &c.Label
		}
		if t.marks {
			p.Unfamiliar, p.Distance = &a.Unfamiliar, &a.Distance
		}
		list = append(list, p)
	}
	return list
}

// explanationJSON is the answer of /explain.
type explanationJSON struct {
	Predictions []predictionJSON `json:"predictions,omitempty"`
	valuesJSON
	Class   int    `json:"class"` // or the target that is explained
	Label   string `json:"label"`
	Picture string `json:"picture"` // a data URL: the upright photo with the map
	Legend  string `json:"legend"`
}

// pictureSide is the longer side of an explanation's picture, in pixels.
const pictureSide = 720

// explain draws the map of a prepared ticket.
func (m *served) explain(t *ticket, file []byte) (j explanationJSON, _ error) {
	class, err := t.explained(slices.Concat(m.about.Classes, m.about.Targets))
	if err != nil {
		return j, err
	}
	e, err := m.Explain(t.ctx, t.input, class)
	if err != nil {
		return j, err
	}
	j.Predictions, j.valuesJSON = t.predictions(e.Answer), t.values(e.Answer)
	j.Class, j.Label = cmp.Or(e.Class.Index, e.Value.Index), cmp.Or(e.Class.Name, e.Value.Name)
	picture, err := e.Draw(file, pictureSide)
	if err != nil {
		return j, refusal{err, http.StatusBadRequest}
	}
	var coded bytes.Buffer
	err = jpeg.Encode(&coded, picture, &jpeg.Options{Quality: 90})
	j.Picture, j.Legend = "data:image/jpeg;base64,"+base64.StdEncoding.EncodeToString(coded.Bytes()), e.Legend()
	return j, err
}

// descriptionJSON is the answer of /model.
type descriptionJSON struct {
	Name       string          `json:"name,omitempty"`
	Network    string          `json:"network"`
	Parameters int             `json:"parameters"`
	Step       int             `json:"step"`
	Digest     string          `json:"digest"`
	Precision  string          `json:"arithmetic"`
	Classes    []string        `json:"classes,omitempty"`
	Targets    []string        `json:"targets,omitempty"`
	Ranges     [][2]float64    `json:"target_ranges,omitempty"`
	Positive   string          `json:"positive_class,omitempty"`
	MultiLabel bool            `json:"several_labels"`
	Thresholds []float64       `json:"thresholds,omitempty"`
	Input      json.RawMessage `json:"input"`
	MaxBytes   int64           `json:"max_bytes"`
	MaxPixels  int             `json:"max_pixels"`
	MaxWaiting int             `json:"max_waiting"`

	Temperature float32 `json:"temperature,omitempty"`
	MaxDistance float32 `json:"max_distance,omitempty"`
}

func (h *Handler) describe() descriptionJSON {
	m := h.model.take()
	defer m.users.Done()
	d := m.about
	return descriptionJSON{
		h.options.Name, d.Network, d.Parameters, d.Step, d.Digest, d.Precision, d.Classes, d.Targets, d.Ranges, d.Positive, d.MultiLabel, d.Thresholds, json.RawMessage(d.Preparation),
		h.options.MaxBytes, d.MaxPixels, h.options.MaxWaiting, d.Temperature, d.MaxDistance,
	}
}
