package coordinator

import (
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/machinename"
)

func TestNamesOfMachines(t *testing.T) {
	c := startCluster(t, 1)
	on := func(host string) *api.WorkerStatus {
		machine := machinename.Of("", host)
		return &api.WorkerStatus{Id: machine + "-1-abcd", Machine: machine, FormerMachine: machinename.Former("", host), Host: host}
	}
	a, b, dotted, dashed, only := on("node7.a.org"), on("node7.b.org"), on("gpu.lab"), on("gpu-lab"), on("Node9.lab.org")
	f := machineFinder{fsm: c.group.fsm, cluster: &api.ClusterStatus{
		Replicas: []*api.ReplicaStatus{{Id: "r1"}, {Id: "r2"}},
		Workers: []*api.WorkerStatus{
			a, b, dotted, dashed, only,
			{Id: "left", Machine: "left", Host: "twin"},
			{Id: "right", Machine: "right", Host: "twin"},
			{Id: "pc1-1-abcd", Machine: "pc1", Host: "pc2", Threads: 1},
			{Id: "pc1-pc1-1-abcd", Machine: "pc1-pc1", Host: "pc1", Threads: 1},
			{Id: "r1-worker", Machine: "r1-worker", Host: "vm"},
			{Id: "vm-1-abcd", Machine: "vm", Host: "vm"},
			{Id: "big_box_2-1-abcd", Machine: "big_box_2", Host: "big-box.b.org"},
		},
	}}
	off := machinename.Of("", "off.lab.org")
	_, err := api.NewControlsClient(c.conn("r1")).ChangeDrains(c.ctx(), &api.DrainChange{Turns: map[string]uint64{off: 0}, Drained: true})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"node7.a.org": a.Machine, "NODE7.B.ORG.": b.Machine, a.Machine: a.Machine, b.Id: b.Machine, "node7-a-org": a.Machine,
		"gpu.lab": dotted.Machine, "gpu-lab": "gpu-lab", "node9": only.Machine, "twin": "left right", "left": "left",
		"pc2": "pc1", "pc1-1-abcd": "pc1", "r1": "r1-worker", "big-box.b.org": "big_box_2", "off.lab.org": off,
		"vm": "r1-worker vm", "vm-1-abcd": "vm",
	} {
		if got, err := f.find(name); strings.Join(got, " ") != want || err != nil {
			t.Errorf("%s means %v, want %s: %v", name, got, want, err)
		}
	}
	for name, want := range map[string]string{
		"node7": "may mean several hosts: name one of the machines " + a.Machine + ", " + b.Machine,
		"pc1":   "name one of those workers",
		"r2":    "coordinator r2 has no worker of its own", "": "there is no machine", "node7.c.org": "there is no machine",
	} {
		if got, err := f.find(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q means %v: %v, want the error %s", name, got, err, want)
		}
	}
}
