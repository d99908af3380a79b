package ps

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failpoint"
	"convoy/ps/raftnode"
	"convoy/test/toyjob"
)

// whileLeading runs the replica of dir, and calls do once it leads.
func whileLeading(t *testing.T, dir string, do func(*Replica) error) {
	t.Helper()
	transport := bus.NewInProcessTransport()
	r, err := Open(Config{ReplicaID: "r1", ClusterName: toyCluster, DataDir: dir, Transport: transport, Log: zap.NewNop(), Raft: raftnode.Config{InitialMembers: []raftnode.Member{{ID: "r1"}}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- r.Run(ctx) }()
	for changed := r.Changed(); !r.IsLeader() || !r.control.LogVersionAtLeast(api.MinLogVersion); changed = r.Changed() {
		<-changed
	}
	err = errors.Join(do(r), r.folderCleaner.removeDeletedJobFolders(ctx))
	stop()
	if err := errors.Join(err, <-stopped, transport.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestDeletedFolderStaysAway(t *testing.T) {
	dir := t.TempDir()
	folder, unknown := rundir.Job(dir, toyjob.ID), rundir.Job(dir, "unknown")
	if err := errors.Join(newToyJob().live(t, dir), os.RemoveAll(dir+"/"+rundir.Snapshots), os.Mkdir(unknown, 0o700)); err != nil {
		t.Fatal(err)
	}
	whileLeading(t, dir, func(r *Replica) error {
		err := r.folderCleaner.writeUnlessJobDeleted(toyjob.ID, func() error {
			return errors.Join(os.ErrNotExist, r.Propose(t.Context(), &api.Entry{Body: &api.Entry_JobDelete{JobDelete: &api.JobDelete{Jobs: []string{toyjob.ID}}}}))
		})
		if !errors.Is(err, errJobDeleted) {
			t.Errorf("a write during the deletion: %v, want %v", err, errJobDeleted)
		}
		return nil
	})
	defer failpoint.FailDisk(func(do failpoint.Operation, path string) error {
		if strings.HasPrefix(path, folder) {
			t.Errorf("the replay does %s on %s", do, path)
		}
		return nil
	})()
	whileLeading(t, dir, func(r *Replica) error { return r.node.Snapshot() })
	if err := os.Mkdir(folder, 0o700); err != nil { // as on a replica that learns of the deletion from a snapshot
		t.Fatal(err)
	}
	whileLeading(t, dir, func(*Replica) error { return nil })
	if rundir.Exists(folder) || !rundir.Exists(unknown) {
		t.Errorf("the deleted job has a folder: %t, the unknown one: %t", rundir.Exists(folder), rundir.Exists(unknown))
	}
}
