package keys

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func accepts(server, caller *Ring) error {
	_, err := server.Check(must(parseChain(caller.own.Load().Certificate)), Roles()...)
	return err
}

func TestProcessesThatStartTogetherShareOneAuthority(t *testing.T) {
	account := Account{filepath.Join(t.TempDir(), "new")}
	if _, err := account.OpenAuthority(); !errors.Is(err, ErrNoAccountAuthority) {
		t.Fatalf("before the first server: %v", err)
	}
	if _, err := os.Stat(account.Config); err == nil {
		t.Error("looking for the authority has created its folder")
	}
	names := []string{"r1", "Node-A", "_", strings.Repeat("w", 64)} // not all are names of stored keys
	rings := make([]*Ring, len(names))
	var starts sync.WaitGroup
	for i, name := range names {
		starts.Go(func() { rings[i] = must(account.Key(Identity{Worker, name})) })
	}
	starts.Wait()
	for _, ring := range rings {
		if err := accepts(rings[0], ring); err != nil {
			t.Errorf("%v: %v", ring.Self(), err)
		}
	}
	if left := must(os.ReadDir(account.Config)); len(left) != 1 {
		t.Errorf("the configuration folder has %v", left)
	}
	if err := accepts(rings[0], must(Account{t.TempDir()}.Key(AccountAdmin()))); !errors.Is(err, ErrOtherAuthority) {
		t.Errorf("another account's key: %v", err)
	}
}

func TestAnAccountWithoutAWritableHomeUsesItsTemporaryFolder(t *testing.T) {
	temp, home := t.TempDir(), filepath.Join(t.TempDir(), "file")
	must(0, os.WriteFile(home, nil, 0o600)) // not even root can create a folder in it
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, home)
	}
	t.Setenv("TMPDIR", temp)
	t.Setenv("TMP", temp)
	server := must(Account{}.Key(Identity{Coordinator, "r1"}))
	if err := accepts(server, must(must(Account{}.OpenAuthority()).LocalKey(AccountAdmin()))); err != nil || filepath.Dir(server.accountDir) != temp {
		t.Errorf("the authority is in %s: %v", server.accountDir, err)
	}
	if _, err := (Account{home}).Key(AccountAdmin()); err == nil || !strings.Contains(err.Error(), "set "+ConfigVariable) {
		t.Errorf("a named folder that cannot be written: %v", err)
	}
	if os.Geteuid() != 0 {
		return // only root can give a folder away
	}
	must(0, os.Chown(server.accountDir, 65534, 65534))
	if _, err := (Account{}).Key(AccountAdmin()); err == nil {
		t.Error("the account uses an authority that belongs to another account")
	}
}

func TestAnAccountsClustersShareRevocations(t *testing.T) {
	account := Account{t.TempDir()}
	first, second := must(account.Key(Identity{Coordinator, "a"})), must(account.Key(Identity{Coordinator, "b"}))
	authority := must(account.OpenAuthority())
	colleague := must(Open(must(authority.Add(Identity{User, "bob"}, DefaultLifetime))))
	must(0, errors.Join(accepts(second, colleague), first.Revoke(must(authority.Revocation(colleague.Serial()))), first.Refresh(), second.Refresh()))
	for _, server := range []*Ring{second, must(account.Key(Identity{Coordinator, "later"}))} {
		if err := accepts(server, colleague); !errors.Is(err, ErrRevoked) {
			t.Errorf("%v: %v", server.Self(), err)
		}
	}
}

func TestLocalKeysLastAsLongAsTheAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		account := Account{t.TempDir()}
		server := must(account.Key(Identity{Coordinator, "r1"}))
		time.Sleep(AuthorityLifetime - time.Hour)
		if err := accepts(must(account.Key(AccountAdmin())), server); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Hour)
		if _, err := account.Key(AccountAdmin()); err == nil || !strings.Contains(err.Error(), "remove the folder") {
			t.Errorf("after the authority's end: %v", err)
		}
	})
}
