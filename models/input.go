package models

import (
	"convoy/job"
	"convoy/nn"
)

// InputOf returns the preprocessing that turns an image of a job's data set
// into the network's input, with the model's defaults filled in. If the job
// leaves normalisation to the model (job.NormalizeAuto), pixel values are
// mapped to the model's own range, or divided by 255 if the model defines no
// range. A model with its own range also pads images that are smaller than
// zoo.Model.Input, unless the job sets a padding.
func InputOf(r job.Recipe) (job.Input, error) {
	m, err := Of(r)
	if err != nil {
		return job.Input{}, err
	}
	in, ranged := r.Input, m.Low != m.High
	if h, w := in.Resized(r.Data); ranged && in.Pad == 0 {
		in.Pad = max(0, min(m.Input.H-h, m.Input.W-w)/2)
	}
	switch {
	case in.Normalize != job.NormalizeAuto:
	case ranged:
		in.Normalize, in.Low, in.High = job.NormalizeRange, m.Low, m.High
	default:
		in.Normalize = job.NormalizeUnit
	}
	return in, nil
}

// ShapeOf returns the shape (channels, height, width) of a job's network input,
// after resizing and padding.
func ShapeOf(r job.Recipe) (nn.Shape, error) {
	in, err := InputOf(r)
	h, w := in.Size(r.Data)
	return nn.Shape{C: r.Data.Channels, H: h, W: w}, err
}
