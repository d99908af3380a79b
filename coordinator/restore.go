package coordinator

import (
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
	"convoy/cluster/backup"
	"convoy/cluster/lineage"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/ps"
	"convoy/ps/control"
)

// A restored folder has no log, because the members are known only when it is started. Until
// then the state is in the file rundir.Restored.

// CheckBackup reads a whole backup, and writes nothing.
func CheckBackup(ctx context.Context, from io.Reader) (backup.Contents, error) {
	return readBackup(ctx, from, "")
}

func readBackup(ctx context.Context, from io.Reader, dir string) (backup.Contents, error) {
	c, err := backup.Read(ctx, from, dir)
	if err == nil && c.State.Version > control.Version {
		err = backup.ErrNewer
	}
	return c, err
}

// LacksTokens reports whether a backup comes from a release that had tokens, and left their records
// out. Such a backup does not say whether its cluster had any.
func LacksTokens(c backup.Contents) bool {
	return c.State.Tokens == nil && c.State.Version >= control.TokensVersion && c.State.Version < control.PeopleVersion
}

// Restore makes an empty folder the data folder of a new cluster's coordinator. After an error
// the folder is empty again.
func Restore(ctx context.Context, from io.Reader, dir string, keepRetention bool) (c backup.Contents, err error) {
	lock := filepath.Join(dir, rundir.Lock)
	_, noFolder := os.Stat(dir)
	_, noLock := os.Stat(lock)
	unlock, err := rundir.LockFolder(dir)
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
	if err := makeEmpty(dir); err != nil {
		return c, err
	}
	if c, err = unpack(ctx, from, dir, keepRetention); err != nil {
		err = errors.Join(err, makeEmpty(dir))
	}
	return c, err
}

// makeEmpty removes what an unfinished restore left, and refuses a folder with anything else.
func makeEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var left []string
	if rundir.Exists(filepath.Join(dir, rundir.Restoring)) {
		left = []string{rundir.Jobs, rundir.Data, rundir.Restoring}
	}
	for _, e := range entries {
		if name := e.Name(); name != rundir.Lock && name != "lost+found" && !slices.Contains(left, name) {
			return fmt.Errorf("folder %s is not empty, it has %q: give --store a new or empty folder", dir, name)
		}
	}
	for _, name := range left {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

func unpack(ctx context.Context, from io.Reader, dir string, keepRetention bool) (c backup.Contents, err error) {
	if err := (Config{Dir: dir}).closeFolder(); err != nil {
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
	if !keepRetention {
		c.State.Retention = nil
	}
	c.State.Restored, c.State.TokenRecordsLost = true, c.State.TokenRecordsLost || LacksTokens(c)
	for _, k := range c.State.Tokens.GetKeys() {
		k.Former = k.Role == string(keys.Coordinator)
	}
	state, err := proto.MarshalOptions{Deterministic: true}.Marshal(c.State)
	if err == nil {
		_, err = f.Write(state)
	}
	if err = errors.Join(err, f.Sync(), f.Close(), platform.SyncFolder(dir)); err != nil {
		return c, err
	}
	return c, errors.Join(robustio.Rename(f.Name(), filepath.Join(dir, rundir.Restored)), platform.SyncFolder(dir))
}

// openRestored returns the state that the log of a restored folder begins with, or nil. It begins
// a new generation of the backup's cluster. Coordinators with the same backup and peers derive the same one.
func (c Config) openRestored() ([]byte, error) {
	if rundir.Exists(filepath.Join(c.Dir, rundir.Restoring)) {
		return nil, fmt.Errorf("the restore into %s did not finish: run `coordinator cluster restore` again", c.Dir)
	}
	state, err := os.ReadFile(filepath.Join(c.Dir, rundir.Restored))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case len(c.Join) > 0:
		return nil, fmt.Errorf("data folder %s has a restored backup, which begins a new cluster: start without --join, or join with an empty folder", c.Dir)
	}
	id, err := ps.ReadIdentity(c.Dir)
	if err == nil && id.UID == "" {
		id = ps.Identity{Replica: c.ID, Cluster: c.Cluster}
		if id.UID, err = c.restoredUID(state); err == nil {
			err = ps.WriteIdentity(c.Dir, id)
		}
	}
	if err != nil {
		return nil, err
	}
	return proto.MarshalOptions{}.MarshalAppend(state, &api.Control{Uid: id.UID}) // the later value counts
}

func (c Config) restoredUID(state []byte) (string, error) {
	var before api.Control
	if err := proto.Unmarshal(state, &before); err != nil {
		return "", fmt.Errorf("the restored state in %s is damaged (%w): restore the backup again, into an empty folder", c.Dir, err)
	}
	if len(c.Members) < 2 {
		return lineage.Next(before.Uid), nil
	}
	var peers []string
	for _, m := range c.Members {
		peers = append(peers, m.ID+"="+m.Address)
	}
	slices.Sort(peers)
	return lineage.NextAt(before.Uid, time.Time{}, digest.Of(fmt.Append(nil, digest.Of(state), peers)).String()), nil
}

// confirmRestored waits for a leader, and fails if that began with another state. Raft cannot
// tell, since it compares only the numbers of entries.
func (s *joiner) confirmRestored(ctx context.Context) error {
	own, err := ps.ReadIdentity(s.cfg.Dir)
	for err == nil && s.pause(ctx, retryPause) == nil {
		switch leader, uid := s.leadersCluster(ctx); uid {
		case "":
		case own.UID:
			if s.cfg.Keys == nil && s.replica.FSM().Tokens() != nil {
				s.log.Warn("the backup is from a cluster with tokens, but this one has no keys: it takes no logins, and everybody may use all jobs",
					zap.String("advice", "restart it with --init --id "+s.cfg.ID+", and with --authority to keep the logins"))
			}
			return os.Remove(filepath.Join(s.cfg.Dir, rundir.Restored))
		default:
			return ps.OtherBackup(leader, s.cfg.Dir)
		}
	}
	return err
}

// leadersCluster returns no uid while the leader is unknown or does not answer.
func (s *joiner) leadersCluster(ctx context.Context) (leader, uid string) {
	leader, address, _ := s.replica.Leader()
	if leader == s.cfg.ID {
		return leader, s.replica.UID()
	}
	if address == "" {
		return "", ""
	}
	conn, err := s.conns.to(address)
	if err != nil {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answer, _ := api.NewReplicasClient(conn).Held(ctx, &api.HeldRequest{})
	return leader, answer.GetUid()
}
