package ps_test

import (
	"fmt"
	"slices"
	"testing"

	"convoy/api"
	"convoy/ps/wire"
)

// Two workers connect only if each one's view names the other.
func TestViewsAgree(t *testing.T) {
	const workers, owners = 12, 2
	x := &api.Exchange{Owners: owners, Chunks: owners}
	for i := range uint32(workers) {
		x.Workers = append(x.Workers, &api.Peer{Id: fmt.Sprint("w", i)})
		if i < 8 {
			x.Sources = append(x.Sources, &api.Share{Worker: 7 - i, Low: i, High: i + 1})
		}
	}
	grouped := []*api.Group{
		{Low: 0, High: 4, Relays: []uint32{2, 3}, Receivers: []uint32{4, 5, 6, 7}},
		{Low: 4, High: 8, Relays: []uint32{4, 0}, Receivers: []uint32{0, 1, 2, 3}},
		{Low: 8, High: 8, Relays: []uint32{8, 9}, Receivers: []uint32{8, 9, 10, 11}},
	}
	for _, c := range []struct {
		groups []*api.Group
		last   []string // whom the last worker names
	}{{nil, []string{"w0", "w1", "w11"}}, {grouped, []string{"w8", "w9", "w11"}}} {
		x.Groups = c.groups
		var last []string
		for i := range workers {
			for j := range workers {
				if (wire.WorkerIDAtIndex(wire.AllReduceLayoutForWorker(x, i), j) == "") != (wire.WorkerIDAtIndex(wire.AllReduceLayoutForWorker(x, j), i) == "") {
					t.Errorf("%d groups: only one of workers %d and %d names the other", len(c.groups), i, j)
				}
			}
			if name := wire.WorkerIDAtIndex(wire.AllReduceLayoutForWorker(x, workers-1), i); name != "" {
				last = append(last, name)
			}
		}
		if !slices.Equal(last, c.last) {
			t.Errorf("%d groups: the last worker names %v, want %v", len(c.groups), last, c.last)
		}
	}
}
