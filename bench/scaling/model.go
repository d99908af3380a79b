package scaling

import "convoy/internal/lab/local/hosts"

// Host is a computer in the model. Each process has one of its own.
type Host struct {
	ImagesPerSec   float64 // forward and backward
	FLOPS          float64 // in the product of factors
	MessageSeconds float64 // to send or to receive one message
	Link           hosts.Rate
}

// Prediction is the time of a step on paper. Its four terms do not overlap.
type Prediction struct {
	ComputeMS  float64 // a worker's images
	LinkMS     float64 // the bytes of the busiest link
	ProductMS  float64 // the product of the whole batch's factors
	MessagesMS float64 // the messages of a process that adds

	ImagesPerSec     float64
	BusiestGradients float64 // as in Traffic
}

// BesidesMS is the time besides the computation.
func (p Prediction) BesidesMS() float64 { return p.LinkMS + p.ProductMS + p.MessagesMS }

// StepMS is the time of the whole step.
func (p Prediction) StepMS() float64 { return p.ComputeMS + p.BesidesMS() }

// spreadFrom is the limit of ps/protocol: workers add from this many floats in a step on.
const spreadFrom = 384 << 10

// WeakStep returns the step of three coordinators and some workers, a power of two, with the
// given number of images for each.
func (n Network) WeakStep(workers, images int) Step {
	s := n.StepOf(Point{Replicas: 3, Workers: workers, Batch: workers * images, MicroBatches: workers})
	s.spread = workers > 1 && workers*s.form.Len(s.batch) >= spreadFrom
	return s
}

// Predict returns the time of the step on such hosts.
func (s Step) Predict(h Host) Prediction {
	weights := 0
	for _, p := range s.form.Products {
		weights += p.Len()
	}
	messages := 2 * s.workers // a partial from each worker, and the gradient to it
	if s.spread {
		messages = 4 * s.workers // an addend and a mean, to and from each worker
	}
	_, busiest := s.needed()
	p := Prediction{
		ComputeMS:        1000 * float64(s.batch) / float64(s.workers) / h.ImagesPerSec,
		LinkMS:           1000 * s.linkSeconds(h.Link),
		ProductMS:        1000 * 2 * float64(weights) * float64(s.batch) / h.FLOPS,
		MessagesMS:       1000 * float64(messages) * h.MessageSeconds,
		BusiestGradients: busiest / s.bytes(s.batch),
	}
	p.ImagesPerSec = 1000 * float64(s.batch) / p.StepMS()
	return p
}

// linkSeconds is the time that the busiest link needs.
func (s Step) linkSeconds(link hosts.Rate) float64 {
	_, busiest := s.needed()
	return 8 * busiest / float64(link)
}

// A Curve has the predictions for 1, 2, 4 … 1,024 workers.
type Curve [11]Prediction

// Curve predicts clusters with the given number of images for each worker.
func (n Network) Curve(h Host, images int) (c Curve) {
	for i := range c {
		c[i] = n.WeakStep(1<<i, images).Predict(h)
	}
	return c
}

// Flattens returns the fewest workers at which twice as many are less than 1.5 times as fast,
// and the term that grows most there. It returns 0 if there is no such number.
func (c Curve) Flattens() (workers int, cause string) {
	for i, next := range c[1:] {
		if next.ImagesPerSec >= 1.5*c[i].ImagesPerSec {
			continue
		}
		link, product, messages := next.LinkMS-c[i].LinkMS, next.ProductMS-c[i].ProductMS, next.MessagesMS-c[i].MessagesMS
		switch max(link, product, messages) {
		case link:
			return 1 << i, "link"
		case product:
			return 1 << i, "product"
		}
		return 1 << i, "messages"
	}
	return 0, ""
}
