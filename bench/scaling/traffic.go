package scaling

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"convoy/data"
	"convoy/internal/local/hosts"
	"convoy/internal/tree"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// Traffic is what the links of a cluster carried in a training step, on average. A link is
// named after its process.
type Traffic struct {
	Leader           string  `json:"leader"`            // coordinator that led at the end
	GradientBytes    float64 `json:"gradient_bytes"`    // of a whole batch, as it is sent
	BusiestLink      string  `json:"busiest_link"`      // with the direction: "r1 in"
	BusiestGradients float64 `json:"busiest_gradients"` // its bytes over GradientBytes
	CarriedBytes     float64 `json:"carried_bytes"`     // sent over all links
	NeededBytes      float64 `json:"needed_bytes"`      // the same if the protocol sent everything once
	CarriedNeeded    float64 `json:"carried_needed"`    // CarriedBytes over NeededBytes
	Links            []Link  `json:"links"`
}

// Link is what a process received and sent in a step, in bytes.
type Link struct {
	Name string  `json:"name"`
	In   float64 `json:"in"`
	Out  float64 `json:"out"`
}

// traffic returns the traffic of a point, from the counters of its links before and after the
// measured steps. natsOf returns the coordinator whose NATS server a worker uses.
func (o Options) traffic(p Point, leader string, natsOf func(worker string) string, before, after map[string]hosts.Traffic) (*Traffic, error) {
	m, err := models.Lookup(o.Model)
	if err != nil {
		return nil, err
	}
	digits := data.Digits().Manifest
	net, err := m.Build(digits.Classes, nn.Shape{C: digits.Channels, H: m.Input.H, W: m.Input.W}, nn.Options{})
	if err != nil {
		return nil, err
	}
	floatBytes := 4
	if o.Wire == job.WireBFloat16 {
		floatBytes = 2
	}
	form := job.Recipe{Batch: p.Batch}.WithFactors(net.Layout()).Form(net.Layout())
	gradient := func(examples int) float64 { return float64(floatBytes * form.Len(examples)) }
	t := &Traffic{Leader: leader, GradientBytes: gradient(p.Batch), NeededBytes: needed(p, leader, natsOf, gradient)}
	t.count(before, after, p.Steps)
	t.CarriedNeeded = t.CarriedBytes / t.NeededBytes
	return t, nil
}

// needed returns the bytes that a step needs on all links together, if workers share the batch
// evenly. gradient returns the bytes of a gradient over some examples.
//
// The gradient takes one link to each other coordinator, whose NATS server passes it on, and
// one to each worker. A partial takes two links if its worker does not use the leader's NATS
// server, and otherwise one.
func needed(p Point, leader string, natsOf func(worker string) string, gradient func(examples int) float64) float64 {
	sum := gradient(p.Batch) * float64(p.Replicas-1+p.Workers)
	for i := range p.Workers {
		links := 1.0
		if natsOf(fmt.Sprintf("w%d", i+1)) != leader {
			links = 2
		}
		for _, node := range tree.Cover(i*p.MicroBatches/p.Workers, (i+1)*p.MicroBatches/p.Workers) {
			sum += links * gradient(p.Batch*(node.High-node.Low)/p.MicroBatches)
		}
	}
	return sum
}

// count computes what each link carried in each of some steps, from the counters before and
// after them.
func (t *Traffic) count(before, after map[string]hosts.Traffic, steps int) {
	busiest := 0.0
	for _, name := range slices.SortedFunc(maps.Keys(after), byNumber) {
		a, b := before[name], after[name]
		l := Link{
			Name: name,
			In:   float64(b.Received-a.Received) / float64(steps),
			Out:  float64(b.Sent-a.Sent) / float64(steps),
		}
		t.Links = append(t.Links, l)
		t.CarriedBytes += l.Out
		if l.In > busiest {
			busiest, t.BusiestLink = l.In, name+" in"
		}
		if l.Out > busiest {
			busiest, t.BusiestLink = l.Out, name+" out"
		}
	}
	t.BusiestGradients = busiest / t.GradientBytes
}

// byNumber orders names as r1, r2, w1, w2 … w10.
func byNumber(a, b string) int {
	return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}
