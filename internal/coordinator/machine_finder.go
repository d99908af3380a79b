package coordinator

import (
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/cluster/machinename"
	"convoy/internal/lists"
	"convoy/ps/control"
)

// maxMachinesInError is how many machines an error about a name lists.
const maxMachinesInError = 20

// A machineFinder resolves the names that operators give to `cluster drain` and `cluster undrain`.
type machineFinder struct {
	cluster *api.ClusterStatus
	fsm     *control.FSM
}

// find returns the machines that a name means. That is one machine, except for a host with several workers that have
// their own --id. The first kind of name that matches wins.
func (f machineFinder) find(name string) ([]string, error) {
	host := machinename.Canonical(name)
	if host == "" {
		return nil, f.unknown(name, false)
	}
	if err := f.checkNamesakes(name); err != nil {
		return nil, err
	}
	isCoordinator := slices.ContainsFunc(f.cluster.GetReplicas(), func(r *api.ReplicaStatus) bool { return r.Id == name })
	// A name can be both a machine's and its host's. It then means all workers on that host, because an operator who
	// drains a host expects to be able to switch it off.
	isHost := slices.ContainsFunc(f.cluster.GetWorkers(), func(w *api.WorkerStatus) bool { return apitext.MachineOf(w) == name && hostOf(w) == host })
	for _, matches := range []func(w *api.WorkerStatus) bool{
		func(w *api.WorkerStatus) bool { return isHost && hostOf(w) == host },
		func(w *api.WorkerStatus) bool { return apitext.MachineOf(w) == name },
		func(w *api.WorkerStatus) bool { return w.Id == name },
		func(w *api.WorkerStatus) bool { return hostOf(w) == host },
		func(w *api.WorkerStatus) bool { return isCoordinator && w.Id == name+"-worker" }, // from `serve --worker`
	} {
		if workers := lists.Where(f.cluster.GetWorkers(), matches); len(workers) > 0 {
			return machinesOf(workers), nil
		}
	}
	if drain := f.drainOfHost(host); drain != nil {
		return []string{drain.Machine}, nil
	}
	// These names may fit several hosts.
	workers := lists.Where(f.cluster.GetWorkers(), func(w *api.WorkerStatus) bool {
		withoutDomain, _, _ := strings.Cut(hostOf(w), ".")
		return withoutDomain == host || w.FormerMachine == name
	})
	switch {
	case slices.ContainsFunc(workers, func(w *api.WorkerStatus) bool { return hostOf(w) != hostOf(workers[0]) }):
		return nil, status.Errorf(codes.InvalidArgument, "%.80q may mean several hosts: name one of the machines %s", name, lists.First(machinesOf(workers), maxMachinesInError))
	case len(workers) > 0:
		return machinesOf(workers), nil
	}
	// A machine that was ever drained stays known, so that repeating `cluster undrain` succeeds while it is off.
	for _, machine := range []string{name, machinename.Of("", name)} {
		if f.fsm.DrainTurn(machine) > 0 {
			return []string{machine}, nil
		}
	}
	return nil, f.unknown(name, isCoordinator)
}

// checkNamesakes returns an error if a name is that of one host, and also that of another host's machine. That
// happens if hosts share a home folder, and one has taken over the key that was named after the other.
func (f machineFinder) checkNamesakes(name string) error {
	host, workers := machinename.Canonical(name), f.cluster.GetWorkers()
	onHost := lists.Find(workers, func(w *api.WorkerStatus) bool { return hostOf(w) == host && w.Machine != name })
	elsewhere := lists.Find(workers, func(w *api.WorkerStatus) bool {
		hasGeneratedID := w.Id != w.Machine
		return w.Machine == name && hasGeneratedID && w.Host != "" && hostOf(w) != host && apitext.IsConnected(w)
	})
	if onHost == nil || elsewhere == nil {
		return nil
	}
	return status.Errorf(codes.InvalidArgument, "%s is the host of worker %s, and the machine of worker %s on the host %.80q: name one of those workers",
		name, onHost.Id, elsewhere.Id, elsewhere.Host)
}

// drainOfHost returns the drain of the machine that is named after a host, or nil. Its workers may have been off
// for so long that the status no longer has their host name.
func (f machineFinder) drainOfHost(host string) *api.Drain {
	return f.fsm.DrainOf(f.fsm.NameInDrains(machinename.Of("", host), machinename.Former("", host)))
}

func (f machineFinder) unknown(name string, isCoordinator bool) error {
	known := "the cluster has no workers"
	if machines := machinesOf(f.cluster.GetWorkers()); len(machines) > 0 {
		known = "the machines are " + lists.First(machines, maxMachinesInError)
	}
	if isCoordinator {
		return status.Errorf(codes.NotFound, "coordinator %s has no worker of its own, and only workers are drained: %s", name, known)
	}
	return status.Errorf(codes.NotFound, "there is no machine or worker %.80q: %s", name, known)
}

func hostOf(w *api.WorkerStatus) string { return machinename.Canonical(w.Host) }

// machinesOf returns the sorted names of some workers' machines.
func machinesOf(workers []*api.WorkerStatus) []string {
	return slices.Compact(slices.Sorted(slices.Values(lists.Map(workers, apitext.MachineOf))))
}
