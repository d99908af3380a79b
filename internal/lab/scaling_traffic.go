package lab

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"convoy/internal/lab/local"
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
	HeaderBytes      float64 `json:"header_bytes"`      // of packets, within CarriedBytes
	PayloadNeeded    float64 `json:"payload_needed"`    // CarriedNeeded without HeaderBytes
	Links            []Link  `json:"links"`
}

// Link is what a process received and sent in a step, in bytes.
type Link struct {
	Name string  `json:"name"`
	In   float64 `json:"in_bytes"`
	Out  float64 `json:"out_bytes"`
}

// traffic returns the traffic of a step, from the counters of the links before and after some
// steps.
func (s ClusterStep) traffic(before, after map[string]local.Traffic, steps int) *Traffic {
	t := &Traffic{Leader: fmt.Sprintf("r%d", s.leader+1), GradientBytes: s.bytes(s.batch)}
	t.NeededBytes, _ = s.needed()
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
		t.HeaderBytes += float64(b.Headers-a.Headers) / float64(steps)
		if l.In > busiest {
			busiest, t.BusiestLink = l.In, name+" in"
		}
		if l.Out > busiest {
			busiest, t.BusiestLink = l.Out, name+" out"
		}
	}
	t.BusiestGradients = busiest / t.GradientBytes
	t.CarriedNeeded = t.CarriedBytes / t.NeededBytes
	t.PayloadNeeded = (t.CarriedBytes - t.HeaderBytes) / t.NeededBytes
	return t
}

// byNumber orders names as r1, r2, w1, w2 … w10.
func byNumber(a, b string) int {
	return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}
