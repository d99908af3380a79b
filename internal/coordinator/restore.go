package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/rogpeppe/go-internal/robustio"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/backup"
	"convoy/internal/cluster/rpc"
	"convoy/internal/formats/rundir"
	"convoy/internal/formats/rundir/folderlock"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/ps"
	"convoy/ps/control"
)

// A data folder that was restored from a backup has no Raft log yet, because the new cluster's members
// are known only when the coordinator starts. Until then, the file rundir.Restored holds the FSM state.

// CheckBackup reads and validates a complete backup, and writes nothing to disk.
func CheckBackup(ctx context.Context, from io.Reader) (backup.Metadata, error) {
	return readBackup(ctx, from, "")
}

func readBackup(ctx context.Context, from io.Reader, dir string) (backup.Metadata, error) {
	c, err := backup.VerifyAndUnpack(ctx, from, dir)
	if err == nil && c.FSMState.Version > control.MaxLogVersion {
		err = backup.ErrNewerFormat
	}
	return c, err
}

// BackupOmitsTokenRecords reports whether a backup comes from an older release that supported join tokens, but
// omitted their records from backups. Such a backup does not say whether its cluster had any tokens.
func BackupOmitsTokenRecords(c backup.Metadata) bool {
	return c.FSMState.Tokens == nil && c.FSMState.Version >= control.JoinTokensLogVersion && c.FSMState.Version < control.PersonalTokensLogVersion
}

// RestoreBackup unpacks a backup into the empty folder dir, which becomes the data folder of a new cluster's
// coordinator. After an error the folder is empty again. keepRetention keeps the backup's retention policy, suspended.
func RestoreBackup(ctx context.Context, from io.Reader, dir string, keepRetention bool) (c backup.Metadata, err error) {
	lock := filepath.Join(dir, rundir.Lock)
	_, noFolder := os.Stat(dir)
	_, noLock := os.Stat(lock)
	unlock, err := folderlock.Take(dir)
	if err != nil {
		return c, err
	}
	defer func() {
		if err = errors.Join(err, unlock()); err != nil && noLock != nil {
			err = errors.Join(err, os.Remove(lock))
		}
		if err != nil && noFolder != nil {
			err = errors.Join(err, os.Remove(dir))
		}
	}()
	if err := clearUnfinishedRestore(dir); err != nil {
		return c, err
	}
	if c, err = unpackBackup(ctx, from, dir, keepRetention); err != nil {
		err = errors.Join(err, clearUnfinishedRestore(dir))
	}
	return c, err
}

// clearUnfinishedRestore removes the files that an interrupted restore has left in dir. It returns an
// error if the folder contains anything else.
func clearUnfinishedRestore(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var leftovers []string
	if rundir.Exists(filepath.Join(dir, rundir.Restoring)) {
		leftovers = []string{rundir.Jobs, rundir.Data, rundir.Restoring}
	}
	for _, e := range entries {
		if name := e.Name(); name != rundir.Lock && name != "lost+found" && !slices.Contains(leftovers, name) {
			return fmt.Errorf("folder %s is not empty, it has %q: give --store a new or empty folder", dir, name)
		}
	}
	for _, name := range leftovers {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

func unpackBackup(ctx context.Context, from io.Reader, dir string, keepRetention bool) (c backup.Metadata, err error) {
	if err := (Config{Dir: dir}).restrictFolderPermissions(); err != nil {
		return c, err
	}
	f, err := os.OpenFile(filepath.Join(dir, rundir.Restoring), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return c, err
	}
	if err = platform.SyncFolder(dir); err == nil {
		c, err = readBackup(ctx, from, dir)
	}
	if err != nil {
		return c, errors.Join(err, f.Close())
	}
	// The backup's jobs have aged since it was made, so its policy would delete what the user wants back.
	policy := cmp.Or(c.FSMState.Retention, c.FSMState.SuspendedRetention)
	c.FSMState.Retention, c.FSMState.SuspendedRetention = nil, nil
	if keepRetention && proto.Size(policy) > 0 {
		c.FSMState.SuspendedRetention = policy
	}
	c.FSMState.Restored, c.FSMState.TokenRecordsLost = true, c.FSMState.TokenRecordsLost || BackupOmitsTokenRecords(c)
	for _, k := range c.FSMState.Tokens.GetKeys() {
		k.Former = k.Role == string(keys.Coordinator)
	}
	state, err := proto.MarshalOptions{Deterministic: true}.Marshal(c.FSMState)
	if err == nil {
		_, err = f.Write(state)
	}
	if err = errors.Join(err, platform.ExplainSync(f.Sync()), f.Close(), platform.SyncFolder(dir)); err != nil {
		return c, err
	}
	return c, errors.Join(robustio.Rename(f.Name(), filepath.Join(dir, rundir.Restored)), platform.SyncFolder(dir))
}

// loadRestoredState returns the initial FSM state of a data folder that was restored from a backup, or
// nil for any other folder. The state gets a new cluster UID, which is a later generation of the
// backup's UID. Coordinators with the same backup and the same peers derive the same UID.
func (c Config) loadRestoredState() ([]byte, error) {
	if rundir.Exists(filepath.Join(c.Dir, rundir.Restoring)) {
		return nil, fmt.Errorf("the restore into %s did not finish: run `coordinator cluster restore` again", c.Dir)
	}
	state, err := bounded.ReadFile(filepath.Join(c.Dir, rundir.Restored), bounded.Large())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case len(c.Join) > 0:
		return nil, fmt.Errorf("data folder %s has a restored backup, which begins a new cluster: start without --join, or join with an empty folder", c.Dir)
	}
	id, err := ps.ReadIdentity(c.Dir)
	if err == nil && id.ClusterUID == "" {
		id = ps.Identity{ReplicaID: c.ID, ClusterName: c.Cluster}
		if id.ClusterUID, err = c.deriveRestoredClusterUID(state); err == nil {
			err = ps.WriteIdentity(c.Dir, id)
		}
	}
	if err != nil {
		return nil, err
	}
	// Appending overrides the backup's UID, because the last value of a protobuf field wins.
	return proto.MarshalOptions{}.MarshalAppend(state, &api.Control{Uid: id.ClusterUID})
}

func (c Config) deriveRestoredClusterUID(state []byte) (string, error) {
	var before api.Control
	if err := proto.Unmarshal(state, &before); err != nil {
		return "", fmt.Errorf("the restored state in %s is damaged (%w): restore the backup again, into an empty folder", c.Dir, err)
	}
	if len(c.Members) < 2 {
		return rpc.NextGenerationID(before.Uid), nil
	}
	var peers []string
	for _, m := range c.Members {
		peers = append(peers, m.ID+"="+m.Address)
	}
	slices.Sort(peers)
	return rpc.NextGenerationIDAt(before.Uid, time.Time{}, digest.Of(fmt.Append(nil, digest.Of(state), peers)).String()), nil
}

// confirmLeaderHasSameBackup waits for a leader, and returns an error if the leader was restored from a
// different backup than this coordinator. Raft cannot detect that, because it compares only the indexes
// and terms of entries.
func (j *clusterJoiner) confirmLeaderHasSameBackup(ctx context.Context) error {
	identity, err := ps.ReadIdentity(j.cfg.Dir)
	for err == nil && j.sleep(ctx, leaderRetryDelay) == nil {
		switch leader, uid := j.fetchLeaderClusterUID(ctx); uid {
		case "":
		case identity.ClusterUID:
			if j.cfg.Keys == nil && j.replica.FSM().JoinTokenState() != nil {
				j.log.Warn("the backup is from a cluster with tokens, but this one has no keys: it takes no logins, and everybody may use all jobs",
					zap.String("advice", "restart it with --init --id "+j.cfg.ID+", and with --authority to keep the logins"))
			}
			return os.Remove(filepath.Join(j.cfg.Dir, rundir.Restored))
		default:
			return ps.BackupMismatchError(leader, j.cfg.Dir)
		}
	}
	return err
}

// fetchLeaderClusterUID returns the leader's ID, and the cluster UID that the leader reports. uid is ""
// if the leader is unknown or does not respond.
func (j *clusterJoiner) fetchLeaderClusterUID(ctx context.Context) (leader, uid string) {
	leader, address, _ := j.replica.Leader()
	if leader == j.cfg.ID {
		return leader, j.replica.ClusterUID()
	}
	if address == "" {
		return "", ""
	}
	conn, err := j.peerConns.getConn(address)
	if err != nil {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	resp, _ := api.NewReplicasClient(conn).Held(ctx, &api.HeldRequest{})
	return leader, resp.GetUid()
}
