package weights

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/zoo"
	"convoy/job"
	"convoy/nn"
)

// suit resolves a job with the normalisation that the weights were trained with, unless the job names
// one. It says so if the weights contradict the job's.
func (s *Source) suit(r *resolve.Resolution, p *mapping, channels int) (notes notice.List, err error) {
	if s.changed {
		notes = append(notes, notice.Notef("changed_checkpoint", "the checkpoint is not as this release writes it: it was edited, is damaged or is of another release; its weights are taken as they are"))
	}
	was, seen := s.input, inputs{}
	if ready := s.Converted != nil && s.Converted.Ready; was.Normalize == "" && !ready {
		seen = p.inputs()
	}
	var note notice.Notice
	f := &r.File
	if own := f.Input.Normalize; own == job.NormalizeAuto {
		in, why := s.normalisation(p, seen, f.Model, f.Input.Order)
		if channels != 1 && channels != 3 {
			in.Order = ""
			if in.Normalize == job.NormalizeImageNet || in.Normalize == job.NormalizeCustom {
				in, why = job.Input{Normalize: job.NormalizeSet}, "because the weights were trained with other channels"
			}
		}
		note = notice.Detailf("normalisation", "input.normalize is %s, %s", in.Normalize, why)
		r.Facts.Normalisation = &in
		err = r.Resolve()
	} else if was.Normalize != "" && (was.Normalize != own || was.Mean != f.Input.Mean || was.Std != f.Input.Std) {
		note = notice.Notef("other_normalisation", "input.normalize is %s, but the weights were trained with %s", described(f.Input), described(was))
	}
	if ratio := seen.ratio(f.Input); ratio < 0.55 || ratio > 4 {
		note = notice.Cautionf("unfit_normalisation", "the statistics of %s show inputs about %.2g times as large as input.normalize %s gives",
			seen.layer, ratio, f.Input.Normalize).
			Advise("say how the weights were trained with input.normalize custom, input.mean, input.std and input.order (rgb or bgr)")
	}
	notes.Add(note)
	if own, theirs := cmp.Or(f.Input.Order, job.OrderRGB), cmp.Or(was.Order, job.OrderRGB); was.Normalize != "" && own != theirs {
		notes = append(notes, notice.Notef("other_channel_order", "input.order is %s, but the weights were trained with %s", own, theirs))
	}
	return notes, err
}

func described(in job.Input) string {
	if in.Normalize == job.NormalizeCustom {
		return fmt.Sprintf("%s (mean %v, std %v)", in.Normalize, in.Mean, in.Std)
	}
	return in.Normalize
}

// normalisation returns the best guess of how the weights' inputs were normalised, with its
// reason. model and order are the job's.
func (s *Source) normalisation(p *mapping, seen inputs, model, order string) (in job.Input, why string) {
	shown := "because the statistics of " + seen.layer + " show "
	switch centred := math.Abs(seen.mean) < seen.deviation/2; {
	case s.input.Normalize != "":
		return s.input, "as in the training of the weights"
	case seen.deviation > 20 && seen.deviation < 200:
		in, why = job.Input{Normalize: job.NormalizeCustom, Std: [3]float32{1. / 255, 1. / 255, 1. / 255}}, shown+"pixels from 0 to 255"
		if centred {
			in.Mean, why = [3]float32{0.485, 0.456, 0.406}, why+", less their mean"
		}
		if order == job.OrderBGR {
			slices.Reverse(in.Mean[:])
		}
		if order == "" {
			why += ". Such weights, as Caffe's, often take BGR: then set input.order=bgr"
		}
		return in, why + "; input.mean and input.std give other values"
	case seen.deviation > 0.1 && seen.deviation < 0.55 && seen.mean > 0.25 && seen.mean < 0.7:
		return job.Input{Normalize: job.NormalizeUnit}, shown + "pixels from 0 to 1"
	case ofImageNet(p.file):
		return job.Input{Normalize: job.NormalizeImageNet}, "because the weights seem to be trained on ImageNet"
	case seen.deviation > 0.6 && seen.deviation < 2 && centred:
		return job.Input{Normalize: job.NormalizeImageNet}, shown + "inputs with about its mean and deviation"
	case p.ofPublishedNetwork(model):
		return job.Input{Normalize: job.NormalizeImageNet}, "because this network is published with it: set it if the weights had another"
	}
	return job.Input{Normalize: job.NormalizeUnit}, "because the weights do not say how they were trained: set it if that was another"
}

// ofPublishedNetwork reports whether the weights are for colour images, and for a published network
// that keeps no statistics of its inputs, such as ConvNeXt.
func (p *mapping) ofPublishedNetwork(model string) bool {
	m, _ := zoo.Find(model)
	first := p.taken[p.layers[0]]
	return cmp.Or(m.Names.Timm, m.Names.Transformers) != "" && first != nil && len(first.dims()) == 4 && first.dims()[1] == 3 &&
		!slices.ContainsFunc(p.layers, func(l *layer) bool { return l.tensor("running_var") != nil })
}

// ofImageNet reports whether layers take colour images, and have a fully connected layer for
// ImageNet's 1000 classes or none at all.
func ofImageNet(layers []*layer) bool {
	linear := ofRank(layers, 2)
	return slices.ContainsFunc(ofRank(layers, 4), func(l *layer) bool { return l.dims()[1] == 3 }) &&
		(len(linear) == 0 || slices.ContainsFunc(linear, func(l *layer) bool { return l.dims()[0] == 1000 }))
}

// inputs estimates what a network saw in its training. The zero value knows nothing.
type inputs struct {
	layer           string // the normalisation that shows it
	mean, deviation float64
}

// A model of photos: the deviation of pixel ÷ 255 in ImageNet, and the correlations of adjacent
// pixels and of two colours. With it the weights timm/resnet18.a1_in1k and resnet50.a1_in1k show
// their inputs' deviation within a tenth.
const (
	photoDeviation = 0.226
	adjacent       = 0.94
	colours        = 0.85
)

// inputs reads the running statistics of a batch normalisation that follows a first convolution
// of colour images. A kernel k turns inputs with mean μ and covariance σ²·C into outputs with
// mean μ·Σk and variance σ²·kᵀCk. The order of the colours does not show in them.
func (p *mapping) inputs() inputs {
	infos := p.net.Layers()
	at := slices.IndexFunc(infos, func(i nn.Info) bool { return i.Name == p.layers[0].name })
	if len(p.layers) < 2 || at < 0 || at+1 == len(infos) || infos[at+1].Name != p.layers[1].name {
		return inputs{}
	}
	conv, norm := p.taken[p.layers[0]], p.taken[p.layers[1]]
	if conv == nil || norm == nil || !p.layers[0].first || conv.dims()[1] != 3 || p.layers[1].tensor("running_var") == nil {
		return inputs{}
	}
	kernels, bias, means, variances := conv.tensor("weight"), conv.tensor("bias"), norm.tensor("running_mean"), norm.tensor("running_var")
	if means == nil || variances == nil || !slices.ContainsFunc(variances.values, func(v float32) bool { return v != 1 }) { // 1 is the initial value
		return inputs{}
	}
	var ratios []float64
	var products, squares float64 // for the least squares of μ
	n := kernels.len() / kernels.dims[0]
	for out, variance := range variances.values {
		kernel, mean, sum := kernels.values[out*n:][:n], float64(means.values[out]), 0.0
		for _, k := range kernel {
			sum += float64(k)
		}
		if bias != nil && out < len(bias.values) {
			mean -= float64(bias.values[out])
		}
		products, squares = products+float64(sum*mean), squares+float64(sum*sum)
		if v := varianceOf(kernel, kernels.dims[2], kernels.dims[3]); v > 0 && variance > 0 {
			ratios = append(ratios, float64(variance)/v)
		}
	}
	if len(ratios) == 0 || squares == 0 {
		return inputs{}
	}
	slices.Sort(ratios)
	return inputs{p.layers[1].name, products / squares, math.Sqrt(ratios[len(ratios)/2])}
}

// varianceOf returns kᵀCk for a kernel of three colours. C is a product of one factor for each
// axis, so each axis is filtered by itself.
func varianceOf(kernel []float32, height, width int) (variance float64) {
	ck := lists.Map(kernel, func(k float32) float64 { return float64(k) })
	spread := func(length, stride int) { // multiplies by adjacent^distance along an axis
		for start := range ck {
			if start/stride%length != 0 {
				continue
			}
			line := make([]float64, length)
			var before, after float64
			for i := range length {
				j := length - 1 - i
				line[i] += before + ck[start+i*stride]
				line[j] += after
				before, after = float64(adjacent*(before+ck[start+i*stride])), float64(adjacent*(after+ck[start+j*stride]))
			}
			for i, v := range line {
				ck[start+i*stride] = v
			}
		}
	}
	spread(width, 1)
	spread(height, width)
	area := height * width
	for i, k := range kernel {
		all := ck[i%area] + ck[area+i%area] + ck[2*area+i%area]
		variance += float64(float64(k) * (float64(colours*all) + float64((1-colours)*ck[i])))
	}
	return variance
}

// ratio returns how many times larger the inputs were than photos that in has normalised, or 1 if
// that is unknown.
func (seen inputs) ratio(in job.Input) float64 {
	if seen.deviation == 0 {
		return 1
	}
	if in.Normalize == job.NormalizeSet {
		return seen.deviation
	}
	_, deviation, err := core.InputMoments(data.Manifest{Channels: 1}, in)
	if err != nil {
		return 1
	}
	return seen.deviation * math.Abs(deviation[0]) / photoDeviation
}
