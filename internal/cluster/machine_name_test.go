package cluster

import (
	"errors"
	"strings"
	"testing"

	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/machinename"
)

func TestHostsGetDistinctMachineNames(t *testing.T) {
	const pool = "gke-production-cluster-default-pool-8f3a1c2b"
	long := strings.Repeat("node.", 49)
	hosts := []string{
		"node7", "node7-lab", "node7.lab", "node7_lab", "node7..lab", "node7 lab", "node7-", "-node7", "node7.lab.example.org", "node7.lab.example.com",
		pool + "-x7kq", pool + "-m2pd", long + "a", long + "b", "größe", "grüße", "机器", "电脑", "*", ">", "worker",
	}
	for _, key := range []string{"", "lab", strings.Repeat("k", 32)} {
		hostByName := map[string]string{}
		for _, host := range hosts {
			name := machinename.Of(key, host)
			id := machinename.WorkerID(name, "-4294967295-abcd")
			if err := errors.Join(bus.CheckName(name), bus.CheckName(id)); err != nil || name[0] == '-' || key != "" && !strings.HasPrefix(id, key+"-") {
				t.Errorf("key %q, host %q: the machine %s, the worker %s: %v", key, host, name, id, err)
			}
			if other, taken := hostByName[name]; taken {
				t.Errorf("%q and %q are both %s", other, host, name)
			}
			hostByName[name] = host
		}
	}
	for _, c := range []struct{ key, host, name, former string }{
		{"", "Node7.", "node7", "node7"},
		{"lab", "node7", "lab-node7", "lab-node7"},
		{"", pool + "-x7kq", pool + "-x7kq", pool[:40]},
		{"", "node7.lab.example.org", "node7-lab-example-org-18255e5a", "node7-lab-example-org"},
		{"", "", "worker", "worker"},
	} {
		if name, former := machinename.Of(c.key, c.host), machinename.Former(c.key, c.host); name != c.name || former != c.former {
			t.Errorf("%+v: got %s, formerly %s", c, name, former)
		}
	}
}
