package keys

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (a *Authority) key(role Role, name string) *Ring {
	return must(Open(must(a.Add(Identity{role, name}, DefaultLifetime))))
}

func (r *Ring) chain() []*x509.Certificate { return must(parseChain(r.own.Load().Certificate)) }

func expect(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q", what, err, want)
	}
}

func TestOnlyTheAuthorityMakesIdentities(t *testing.T) {
	a := must(Init(t.TempDir()))
	c, ada, root := a.key(Coordinator, "a"), a.key(User, "ada"), a.key(Admin, "root")
	signed := func(by *tls.Certificate) *x509.Certificate {
		return must(newPair(template(root.Self(), time.Hour), by)).Leaf
	}
	promoted := *ada.chain()[0]
	promoted.Subject = root.chain()[0].Subject
	for name, chain := range map[string][]*x509.Certificate{
		"another authority":     must(Init(t.TempDir())).key(Admin, "root").chain(),
		"self-signed":           {signed(nil)},
		"signed by a user":      {signed(ada.own.Load()), ada.chain()[0], root.chain()[0]},
		"the renewer itself":    {c.renewer.Leaf},
		"no original":           {signed(c.renewer), c.renewer.Leaf},
		"another one's key":     {signed(c.renewer), c.renewer.Leaf, root.chain()[0]},
		"renewed in a new role": must(parseChain(must(c.renew(&promoted)))),
	} {
		_, err := c.Check(chain, Roles()...)
		expect(t, name, err, "another authority")
	}
	expect(t, "its role", ada.Valid(User), "")
	expect(t, "another role", ada.Valid(Admin), "user ada")
}

func TestKeysInUseLastForYears(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := must(Init(t.TempDir()))
		c, used, idle, off := a.key(Coordinator, "a"), a.key(Worker, "lab"), a.key(User, "ada"), a.key(Coordinator, "b")
		ended := make(chan bool, 2)
		defer c.Watch(idle.chain(), func() { ended <- true })()
		for range 4 {
			if used.Due() {
				t.Fatal("a new certificate is due")
			}
			time.Sleep(DefaultLifetime / 2)
			expect(t, "renewal", errors.Join(c.Refresh(), used.Install(must(c.Renewal(used.chain())))), "")
		}
		expect(t, "after a restart", errors.Join(must(Open(used.dir)).Valid(Worker), must(Open(c.dir)).Valid(Coordinator)), "")
		expect(t, "a coordinator that was off", errors.Join(off.Refresh(), off.Valid(Coordinator)), "")
		_, err := c.Renewal(idle.chain())
		expect(t, "an idle key", err, "expired")

		defer c.Watch(used.chain(), func() { ended <- true })()
		expect(t, "revoke", errors.Join(a.Revoke("lab"), c.LoadRevocations(a.dir)), "")
		_, err = c.Check(used.chain(), Worker)
		expect(t, "the renewal of a revoked key", err, "revoked")
		if len(ended) != 2 {
			t.Errorf("%d of 2 connections have ended", len(ended))
		}

		expect(t, "remove", os.RemoveAll(used.dir), "")
		a.key(Worker, "lab")
		expect(t, "a new key in the folder", errors.Join(used.Refresh(), used.Valid(Worker)), "")
	})
}

func TestANameMeansOneHolder(t *testing.T) {
	a := must(Init(t.TempDir()))
	a.key(Worker, "lab")
	expect(t, "move", os.Rename(a.key(User, "ada").dir, filepath.Join(t.TempDir(), "ada")), "")
	for id, want := range map[Identity]string{
		{User, "ada"}: "", {Admin, "ada"}: "user ada has that name", {Worker, "lab"}: "exists", {Worker, "lab-2"}: "each other's names",
		{Coordinator, "lab-1"}: "each other's names", {Admin, "authority"}: "reserved",
		{Worker, "lab2"}: "", {User, "../x"}: "lower-case", {"root", "x"}: "role",
	} {
		expect(t, id.String(), a.CheckNew(id), want)
	}
	if _, err := Init(a.dir); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second authority in one folder: %v", err)
	}
	expect(t, "revoke", a.Revoke("lab"), "")
	expect(t, "a foreign list", must(must(Init(t.TempDir())).Ring()).LoadRevocations(a.dir), "not from this cluster's authority")
}

func TestFilesAfterAJourney(t *testing.T) {
	a := must(Init(t.TempDir()))
	gone := a.key(User, "ada")
	expect(t, "revoke", a.Revoke("ada"), "")
	dir := a.key(Coordinator, "a").dir
	for _, name := range []string{rootFile, keyFile, renewerFile, RevokedFile} {
		path := filepath.Join(dir, name)
		whole := must(os.ReadFile(path))
		expect(t, "write", write(path, whole[:len(whole)-60]), "")
		_, err := Open(dir)
		expect(t, "cut", err, name)
		expect(t, "write", write(path, append([]byte("\ufeff"), bytes.ReplaceAll(whole, []byte("\n"), []byte("\r\n"))...)), "")
	}
	_, err := must(Open(dir)).Check(gone.chain(), User)
	expect(t, "saved on Windows", err, "revoked")
}
