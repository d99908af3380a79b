package raftnode

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"convoy/internal/test/skip"
)

// commandListFSM is an FSM whose state is the list of its commands.
type commandListFSM struct {
	mu  sync.Mutex
	all []string
}

func (l *commandListFSM) Apply(e *raft.Log) any {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, string(e.Data))
	return nil
}

func (l *commandListFSM) state() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.all)
}

func (l *commandListFSM) Snapshot() (raft.FSMSnapshot, error) {
	return commandListSnapshot(l.state()), nil
}

func (l *commandListFSM) Restore(from io.ReadCloser) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(json.NewDecoder(from).Decode(&l.all), from.Close())
}

type commandListSnapshot []string

func (s commandListSnapshot) Persist(sink raft.SnapshotSink) error {
	return errors.Join(json.NewEncoder(sink).Encode([]string(s)), sink.Close())
}

func (commandListSnapshot) Release() {}

// testEnvironment is what a node in a test runs in.
func testEnvironment(dir, id string, fsm raft.FSM, log *zap.Logger) Environment {
	return Environment{NodeID: id, DataDir: dir, FSM: fsm, Logger: log, OnWriteFailure: func(error) {}, ClusterID: func() string { return "" }}
}

// openStandaloneNode opens a node alone in dir.
func openStandaloneNode(dir string) (*Node, *commandListFSM, error) {
	l := &commandListFSM{}
	n, err := Open(Config{InitialMembers: []Member{{ID: "r1"}}}, testEnvironment(dir, "r1", l, zap.NewNop()))
	return n, l, err
}

// applyAll proposes commands to a node alone, and waits until it has applied its whole log.
func applyAll(n *Node, commands ...string) error {
	for n.raft.State() != raft.Leader {
		<-n.raft.LeaderCh()
	}
	for _, c := range commands {
		if err := n.raft.Apply([]byte(c), 0).Error(); err != nil {
			return err
		}
	}
	return n.raft.Barrier(0).Error()
}

// writeSampleLog returns a folder whose log has two snapshots, entries before, between and after
// them, and two terms. A compacted one has no entries that the newest snapshot replaces.
func writeSampleLog(t *testing.T, compacted bool) (dir string, want []string) {
	t.Helper()
	dir = t.TempDir()
	for run := range 2 {
		n, c, err := openStandaloneNode(dir)
		if err != nil {
			t.Fatal(err)
		}
		name := func(i int) string { return fmt.Sprintf("command %d of run %d", i, run) }
		err = errors.Join(applyAll(n, name(1), name(2)), n.Snapshot(), applyAll(n, name(3), name(4)))
		want = c.state()
		if err := errors.Join(err, n.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if compacted {
		compact(t, dir)
	}
	return dir, want
}

func compact(t *testing.T, dir string) {
	t.Helper()
	list, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
	if err != nil || len(list) != 2 {
		t.Fatalf("snapshots %v, %v", list, err)
	}
	newest, index := 0, 0
	for _, path := range list {
		var term int
		if _, err := fmt.Sscanf(filepath.Base(path), "%d-%d-", &term, &index); err != nil {
			t.Fatal(err)
		}
		newest = max(newest, index)
	}
	l, err := openLog(filepath.Join(dir, "raft"), newHCLogAdapter(zap.NewNop()), func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(l.DeleteRange(1, uint64(newest)), l.Close()); err != nil {
		t.Fatal(err)
	}
}

// damages are what a disk can do to a file.
func damages() map[string]func([]byte) []byte {
	all := map[string]func([]byte) []byte{
		"emptied":        func([]byte) []byte { return nil },
		"half":           func(b []byte) []byte { return b[:len(b)/2] },
		"a byte shorter": func(b []byte) []byte { return b[:len(b)-1] },
		"extended":       func(b []byte) []byte { return append(b, "and more"...) },
		"zeroed":         func(b []byte) []byte { return make([]byte, len(b)) },
	}
	for name, at := range map[string]func(n int) int{
		"first": func(int) int { return 0 }, "middle": func(n int) int { return n / 2 }, "last": func(n int) int { return n - 1 },
	} {
		all[name+" byte flipped"] = func(b []byte) []byte { b[at(len(b))] ^= 0x40; return b }
	}
	return all
}

// nonZeroOffsets returns the positions of some bytes of a file that are not zero. A flipped bit has
// an effect there.
func nonZeroOffsets(b []byte, most int) (at []int) {
	for i, x := range b {
		if x != 0 {
			at = append(at, i)
		}
	}
	thin := make([]int, 0, most)
	for i := range min(most, len(at)) {
		thin = append(thin, at[i*len(at)/min(most, len(at))])
	}
	return thin
}

// files lists the files below dir.
func files(t *testing.T, dir string) (list []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			name, relErr := filepath.Rel(dir, path)
			list, err = append(list, name), relErr
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// TestDamagedLogIsFoundOrHarmless damages each file of the log, its index and its snapshots
// in each way. The node then either starts with the same state as before, or returns an
// error that names the folder and says what to do. `make test-long` flips single bytes instead.
func TestDamagedLogIsFoundOrHarmless(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		dir, want := writeSampleLog(t, compacted)
		var mu sync.Mutex
		found := map[string]int{}
		var cases errgroup.Group
		cases.SetLimit(8) // most of a case is waiting
		for _, name := range files(t, dir) {
			b, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			all := damages()
			if skip.Full() {
				clear(all)
				for _, at := range nonZeroOffsets(b, 12) {
					all[fmt.Sprintf("byte %d flipped", at)] = func(b []byte) []byte { b[at] ^= 4; return b }
				}
			}
			for what, damage := range all {
				cases.Go(func() error {
					refused, err := checkDamagedCopy(t, dir, name, name+" "+what, damage, want)
					mu.Lock()
					defer mu.Unlock()
					if refused {
						found[filepath.Dir(name)]++
					}
					return err
				})
			}
		}
		if err := cases.Wait(); err != nil {
			t.Fatal(err)
		}
		t.Logf("compacted: %t; found by folder: %v", compacted, found)
		if found["raft"] == 0 || compacted != (len(found) == 2) {
			t.Errorf("compacted: %t; found %v: want damage of the log, and of the one snapshot that it cannot do without", compacted, found)
		}
	}
}

// checkDamagedCopy damages one file in a copy of dir, and reports whether a node refuses to start.
func checkDamagedCopy(t *testing.T, dir, name, what string, damage func([]byte) []byte, want []string) (refused bool, err error) {
	t.Helper()
	broken := filepath.Join(t.TempDir(), "r1")
	if err := os.CopyFS(broken, os.DirFS(dir)); err != nil {
		return false, err
	}
	path := filepath.Join(broken, name)
	b, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	if err := os.WriteFile(path, damage(b), 0o600); err != nil {
		return false, err
	}
	n, c, err := openStandaloneNode(broken)
	if err != nil {
		if !strings.Contains(err.Error(), broken) || !strings.Contains(err.Error(), "start again") {
			t.Errorf("%s: %v: want the folder, and what to do", what, err)
		}
		return true, nil
	}
	if err := errors.Join(applyAll(n), n.Close()); err != nil {
		t.Errorf("%s: %v", what, err)
	}
	if got := c.state(); !slices.Equal(got, want) {
		t.Errorf("%s: started with another state: %v\nwant %v", what, got, want)
	}
	return false, nil
}

// TestFailedWriteIsFinal: after a failed write the log takes no other, and reports it once.
func TestFailedWriteIsFinal(t *testing.T) {
	var told []error
	l, err := openLog(t.TempDir(), newHCLogAdapter(zap.NewNop()), func(err error) { told = append(told, err) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	entry := func(i uint64) *raft.Log { return &raft.Log{Index: i, Term: 1, Data: []byte("entry")} }
	if err := l.StoreLog(entry(1)); err != nil {
		t.Fatal(err)
	}
	full := errors.New("no space left on device")
	if err := l.writeUnlessFailed(func() error { return full }); !errors.Is(err, full) || !strings.Contains(err.Error(), "free or repair the disk") {
		t.Errorf("a failed write: %v", err)
	}
	for name, err := range map[string]error{
		"entries": l.StoreLog(entry(2)), "a vote": l.SetUint64([]byte("term"), 2), "a name": l.Set([]byte("vote"), []byte("r1")), "a deletion": l.DeleteRange(1, 1),
	} {
		if !errors.Is(err, full) {
			t.Errorf("%s after a failed write: %v", name, err)
		}
	}
	if last, err := l.LastIndex(); len(told) != 1 || last != 1 || err != nil {
		t.Errorf("told %v, the last entry is %d, %v", told, last, err)
	}
}

// TestLogOutlivesACutTail: a follower deletes entries that its new leader does not have. The
// others must be there after a restart, and after a second one. A release of raft-wal wrote
// a file that could not be read again.
func TestLogOutlivesACutTail(t *testing.T) {
	dir := t.TempDir()
	open := func() *logStore {
		store, err := openLog(dir, newHCLogAdapter(zap.NewNop()), func(error) {})
		if err != nil {
			t.Fatal(err)
		}
		return store
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	entry := func(index uint64) *raft.Log {
		return &raft.Log{Index: index, Term: 1, Data: fmt.Appendf(nil, "entry %d", index)}
	}
	store := open()
	for i := range uint64(6) {
		must(store.StoreLog(entry(i + 1)))
	}
	must(store.DeleteRange(5, 6))
	for range 2 {
		must(store.Close())
		store = open()
		for i := range uint64(4) {
			var got raft.Log
			must(store.GetLog(i+1, &got))
			if want := fmt.Sprintf("entry %d", i+1); string(got.Data) != want {
				t.Errorf("entry %d is %q", i+1, got.Data)
			}
		}
		if last, err := store.LastIndex(); err != nil || last != 4 {
			t.Errorf("the last entry is %d, %v; want 4", last, err)
		}
	}
	must(store.StoreLog(entry(5)))
	must(store.Close())
	store = open()
	var got raft.Log
	must(store.GetLog(5, &got))
	must(store.Close())
}

// TestLogOutlivesACrashAtAFullFile: a file is full and closed, and the process dies before
// the index says so. The log continues where it was.
func TestLogOutlivesACrashAtAFullFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "raft")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.Mkdir(dir, 0o755))
	open := func() *logStore {
		t.Helper()
		store, err := openLog(dir, newHCLogAdapter(zap.NewNop()), func(error) {})
		must(err)
		return store
	}
	const entries = 9 // of an eighth of a file each: the last one fills it
	entry := func(index uint64) *raft.Log {
		return &raft.Log{Index: index, Term: 1, Data: bytes.Repeat([]byte{byte(index)}, walSegmentBytes/8)}
	}
	store := open()
	last := uint64(0)
	var before, sealBefore []byte
	for len(walFiles(t, dir)) < 2 && last < entries {
		must(store.Close())
		var err error
		before, err = os.ReadFile(filepath.Join(dir, metadb.FileName))
		must(err)
		sealBefore, err = os.ReadFile(dir + integrityFileSuffix)
		must(err)
		store = open()
		last++
		must(store.StoreLog(entry(last)))
		must(store.Close()) // waits for the new file
		store = open()
	}
	must(store.Close())
	if len(walFiles(t, dir)) != 2 {
		t.Fatalf("after %d entries there are %d files, want 2", last, len(walFiles(t, dir)))
	}
	must(os.WriteFile(filepath.Join(dir, metadb.FileName), before, 0o644)) // as it was when the process died
	must(os.WriteFile(dir+integrityFileSuffix, sealBefore, 0o644))
	for range 2 {
		store = open()
		last++
		must(store.StoreLog(entry(last)))
		for i := range last {
			var got raft.Log
			must(store.GetLog(i+1, &got))
			if !bytes.Equal(got.Data, entry(i+1).Data) {
				t.Errorf("entry %d is another", i+1)
			}
		}
		must(store.Close())
	}
}

// walFiles returns the log's files.
func walFiles(t *testing.T, dir string) []string {
	t.Helper()
	list, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err != nil {
		t.Fatal(err)
	}
	return list
}
