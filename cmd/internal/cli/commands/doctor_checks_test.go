package commands

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/cmd/internal/doctor"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/ps"
	"convoy/test/testkeys"
)

func wantFinding(t *testing.T, level doctor.Level, text string, all ...doctor.Finding) {
	t.Helper()
	if !slices.ContainsFunc(all, func(f doctor.Finding) bool {
		return f.Level == level && strings.Contains(f.Text+f.Remedy, text) && (f.Remedy == "") == (level == doctor.OK)
	}) {
		t.Errorf("no %s with %q in %q", level, text, all)
	}
}

func TestDoctorCPUAndMemory(t *testing.T) {
	wantFinding(t, doctor.OK, "avx2", doctor.CPU("avx2", false, 2))
	wantFinding(t, doctor.Warning, "unset", doctor.CPU("avx2", true, 2))
	wantFinding(t, doctor.Warning, "without AVX2", doctor.CPU("generic", false, 2))
	wantFinding(t, doctor.OK, "needs", doctor.Memory("it", 9, 9))
	wantFinding(t, doctor.Problem, "smaller model", doctor.Memory("it", 9, 10))
	wantFinding(t, doctor.Warning, "unknown", doctor.Memory("it", 0, 10))
}

func TestDoctorDisk(t *testing.T) {
	dir := t.TempDir()
	wantFinding(t, doctor.OK, "free", doctor.Disk(filepath.Join(dir, "not", "yet"), 1)...)
	wantFinding(t, doctor.Problem, "job delete", doctor.Disk(dir, 1<<62)...)
	synctest.Test(t, func(t *testing.T) {
		for level, took := range map[doctor.Level]time.Duration{doctor.OK: 50 * time.Millisecond, doctor.Warning: 100 * time.Millisecond} {
			wantFinding(t, level, "median", doctor.DiskWith(dir, 1, func(*os.File) error { time.Sleep(took); return nil })...)
		}
	})
	must(t, os.Remove(dir)) // it is empty
	must(t, os.WriteFile(dir, nil, 0o600))
	wantFinding(t, doctor.Problem, "cannot be written", doctor.Disk(dir, 1)...)
}

func TestDoctorKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := testkeys.New(t)
		a.KeyFor(keys.Coordinator, "a", time.Hour)
		a.KeyFor(keys.Worker, "w", time.Hour)
		check := func(folder string, role keys.Role, name string) []doctor.Finding {
			_, all := doctor.Key(filepath.Join(a.Dir, folder), keys.Identity{Role: role, Name: name}, false)
			return all
		}
		if all := check("a", "", "a"); len(all) != 1 || all[0].Level != doctor.OK {
			t.Errorf("a good key: %q", all)
		}
		wantFinding(t, doctor.Problem, "correct --id", check("a", "", "b")...)
		wantFinding(t, doctor.Problem, "worker w", check("w", keys.Coordinator, "w")...)
		wantFinding(t, doctor.Problem, "read the key", check("none", "", "")...)
		time.Sleep(50 * time.Minute)
		wantFinding(t, doctor.Warning, "due for renewal", check("w", "", "")...)
		time.Sleep(time.Hour)
		wantFinding(t, doctor.Problem, "expired", check("w", "", "")...)
		wantFinding(t, doctor.Warning, "renews it", check("a", "", "a")...)
		if runtime.GOOS != "windows" {
			must(t, os.Chmod(filepath.Join(a.Dir, "w", "key.pem"), 0o644))
			wantFinding(t, doctor.Warning, "chmod 600", check("w", "", "")...)
		}
		if os.Getuid() > 0 { // root writes anyway
			must(t, os.Chmod(filepath.Join(a.Dir, "w"), 0o500))
			wantFinding(t, doctor.Warning, "cannot be saved", check("w", "", "")...)
			must(t, os.Chmod(filepath.Join(a.Dir, "w"), 0o700))
		}
	})
}

func TestDoctorFree(t *testing.T) {
	address := testenv.ReserveAddress(t)
	all := doctor.Free(doctor.Port{Flag: "--one", Address: address}, doctor.Port{Flag: "--other", Address: address}, doctor.Port{Flag: "--wrong", Address: "127.0.0.1:99999"})
	wantFinding(t, doctor.OK, "--one", all...)
	wantFinding(t, doctor.Problem, "--other "+address+" is in use", all...)
	wantFinding(t, doctor.Problem, "an address of this machine", all...)
	wantFinding(t, doctor.OK, "is free", doctor.Free(doctor.Port{Flag: "--one", Address: address})...)
}

// ailing is a coordinator without NATS, and with little memory and disk space.
type ailing struct {
	api.UnimplementedReplicasServer
	api.UnimplementedOperationsServer
	api.UnimplementedJobsServer
	id     string
	offset time.Duration
	closed string
}

func (a ailing) Held(context.Context, *api.HeldRequest) (*api.HeldResponse, error) {
	return &api.HeldResponse{Replica: a.id, Memory: 1}, nil
}

func (ailing) Cluster(context.Context, *api.ClusterRequest) (*api.ClusterStatus, error) {
	return &api.ClusterStatus{Replicas: []*api.ReplicaStatus{
		{Id: "exact", Problem: "is odd: very: run `mend: it`"}, {Id: "ahead", Problem: "lacks a log"}, {Id: "old", Problem: ps.ProblemOlderRelease}, {Id: "own", Problem: "does not answer"},
	}}, nil
}

func (a ailing) Machine(context.Context, *api.MachineRequest) (*api.MachineResponse, error) {
	return &api.MachineResponse{
		UnixNanos: time.Now().Add(a.offset).UnixNano(), Nats: []string{a.closed}, Route: a.closed, Disk: &api.DiskSpace{Free: 3, MinFree: 2, Total: 9},
	}, nil
}

func TestDoctorCluster(t *testing.T) {
	gone, first := testenv.ListenReserved(t), &api.HeldResponse{}
	nowhere := gone.Addr().String()
	offsets := map[string]time.Duration{"exact": 0, "ahead": time.Minute, "behind": -2 * time.Hour, "old": 0}
	for _, id := range slices.Sorted(maps.Keys(offsets)) {
		l, server := testenv.ListenReserved(t), grpc.NewServer()
		api.RegisterReplicasServer(server, ailing{id: id})
		api.RegisterJobsServer(server, ailing{})
		if id != "old" {
			api.RegisterOperationsServer(server, ailing{offset: offsets[id], closed: nowhere})
		}
		go func() { _ = server.Serve(l) }() // until Stop
		defer server.Stop()
		first.Members = append(first.Members, &api.Member{Id: id, Address: l.Addr().String(), RaftAddress: nowhere})
	}
	must(t, gone.Close())
	first.Members = append(first.Members, &api.Member{Id: "down", Address: nowhere}, &api.Member{Id: "own", Address: nowhere})
	address := first.Members[0].Address
	first.Members = append(first.Members, &api.Member{Id: "swapped", Address: address})
	all := doctor.Cluster{Role: keys.Coordinator, Need: 2, Stopped: "own"}.Check(t.Context(), address, first)
	if !slices.Contains(all, doctor.Finding{Level: doctor.Problem, Check: "cluster", Text: "coordinator exact: is odd: very", Remedy: "run `mend: it`"}) {
		t.Errorf("the cluster's advice is not a remedy: %q", all)
	}
	if slices.ContainsFunc(all, func(f doctor.Finding) bool { return f.Level == doctor.Problem && strings.Contains(f.Text, "own:") }) {
		t.Errorf("this machine's stopped coordinator is a problem: %q", all)
	}
	for level, texts := range map[doctor.Level][]string{
		doctor.OK:      {"gRPC of exact", "exact differs"},
		doctor.Warning: {"ahead differs from this machine by +", "old has an earlier release", "job delete", "gRPC of own", "old has an earlier releaseupgrade it"},
		doctor.Problem: {"no leader", "behind differs from this machine by -", "gRPC of down", "Raft of exact", "NATS at", "route of exact", "not connected to NATS", "smaller model", "ahead: lacks a log", "belongs to coordinator"},
	} {
		for _, text := range texts {
			wantFinding(t, level, text, all...)
		}
	}
	for _, f := range (doctor.Cluster{Role: keys.Worker}).Check(t.Context(), address, first) {
		if strings.Contains(f.Text, "Raft of") {
			t.Errorf("a worker needs no Raft: %q", f)
		}
	}
	wantFinding(t, doctor.Problem, "cluster remove down", doctor.Cluster{}.Check(t.Context(), address, &api.HeldResponse{Leader: "exact", Members: first.Members})...)
	probesOnlyGRPC := func(c doctor.Cluster, members ...*api.Member) {
		t.Helper()
		for _, f := range c.Check(t.Context(), address, &api.HeldResponse{Members: members}) {
			if f.Check == "port" && !strings.HasPrefix(f.Text, "gRPC") {
				t.Errorf("%+v needs no other port: %q", c, f)
			}
		}
	}
	shared := &api.Member{Id: first.Members[0].Id, Address: address, RaftAddress: address}
	probesOnlyGRPC(doctor.Cluster{Role: keys.Coordinator}, shared)
	probesOnlyGRPC(doctor.Cluster{Role: keys.Worker}, shared)
	probesOnlyGRPC(doctor.Cluster{Role: keys.Worker, Relayed: true}, first.Members...)
	wantFinding(t, doctor.Warning, nowhere, doctor.BeforeJoining(t.Context(), address, nowhere)...)
	wantFinding(t, doctor.Problem, nowhere, doctor.BeforeJoining(t.Context(), nowhere)...)
	withKey := doctor.Cluster{Keys: testkeys.New(t).Key(keys.User, "u")}
	wantFinding(t, doctor.Problem, "has no key", withKey.Silent(t.Context(), first.Members[0].Address)...)
}

func TestDoctorBest(t *testing.T) {
	empty, stale, led := &api.HeldResponse{}, &api.HeldResponse{Term: 9}, &api.HeldResponse{Term: 2, Leader: "a"}
	for want, answers := range map[int][]*api.HeldResponse{-1: {nil}, 1: {nil, empty}, 2: {nil, empty, stale}, 3: {nil, empty, stale, led}} {
		if got := doctor.Best(answers); got != want {
			t.Errorf("Best(%v) = %d, want %d", answers, got, want)
		}
	}
}
