package keys

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

const day = 24 * time.Hour

// on runs f on a machine whose clock shows that day. Each bubble's clock begins at the same time.
func on(t *testing.T, date int, f func()) {
	t.Helper()
	synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Duration(date) * day)
		f()
	})
}

// office has the keys of two coordinators and a user, all made on day 10.
type office struct {
	*Authority
	t *testing.T
}

func newOffice(t *testing.T) (o office) {
	on(t, 10, func() {
		o = office{must(Init(t.TempDir())), t}
		o.key(Coordinator, "a")
		o.key(Coordinator, "b")
		o.key(User, "ada")
	})
	return o
}

// start opens a key as the programs do.
func (o office) start(name string) *Ring {
	r := must(Open(filepath.Join(o.dir, name)))
	_ = r.Refresh()
	return r
}

// use is ada's command, with the same date everywhere.
func (o office) use(date int) {
	on(o.t, date, func() {
		a, ada := o.start("a"), o.start("ada")
		_, err := a.Check(ada.chain(), User)
		if err == nil && ada.Due() {
			err = ada.Install(must(a.Renewal(ada.chain())))
		}
		expect(o.t, "ada's command", errors.Join(err, a.Valid(Coordinator), ada.Valid(User)), "")
	})
}

// ends checks key.pem as another program reads it.
func (o office) ends(name string, date int) {
	o.t.Helper()
	got := must(readPair(filepath.Join(o.dir, name, keyFile))).Leaf.NotAfter
	if days := int(got.Sub(o.root.Leaf.NotBefore)/day) + 9; days != date {
		o.t.Errorf("the saved key of %s ends on day %d, want %d", name, days, date)
	}
}

func TestACoordinatorsKeySurvivesAnyDate(t *testing.T) {
	for _, wrong := range []int{0, 20, 398, 402, 460, 4000, 20000} {
		o := newOffice(t)
		on(t, 400, func() { o.start("a") })
		on(t, wrong, func() { o.start("a") })
		on(t, 400, func() {
			a := o.start("a")
			_, err := o.start("b").Check(a.chain(), Coordinator)
			if err != nil || a.Due() {
				t.Errorf("after day %d: %v, due: %t", wrong, err, a.Due())
			}
		})
	}
}

func TestAKeyOutlivesWrongClocksEverywhere(t *testing.T) {
	for name, wrong := range map[string][]int{"ahead": {1200}, "ahead for a while": {1200, 1500, 1800}, "behind": {300}, "further behind": {400, 20}, "both": {1200, 20}} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			for _, date := range append([]int{300, 600, 900}, wrong...) { // the original has long expired
				o.use(date)
			}
			o.use(950)
			o.ends("a", 950+365)
			o.ends("ada", 950+365)
		})
	}
}

func TestRenewalsOfACoordinatorWithAWrongClock(t *testing.T) {
	for wrong, want := range map[int]string{20: "", 200: "set its clock"} {
		o := newOffice(t)
		o.use(60)
		var renewal [][]byte
		on(t, wrong, func() { renewal = must(o.start("b").Renewal(o.start("ada").chain())) })
		on(t, 100, func() {
			ada := o.start("ada")
			expect(t, "install", ada.Install(renewal), want)
			_, err := ada.Check(must(Open(filepath.Join(o.dir, "b"))).chain(), Coordinator)
			expect(t, "that coordinator's own key", err, "")
		})
		o.ends("ada", 60+365)
	}
}

func TestARunningProcessMendsItsFolder(t *testing.T) {
	o := newOffice(t)
	var a *Ring
	on(t, 100, func() { a = o.start("a") })
	on(t, 160, func() { o.start("a") }) // a healthcheck
	o.ends("a", 160+365)
	on(t, 100, func() { expect(t, "refresh", a.Refresh(), "") })
	o.ends("a", 100+365)
}

func TestADateBeforeTheKeyWasMade(t *testing.T) {
	o := newOffice(t)
	on(t, 0, func() {
		if err := o.start("a").Valid(Coordinator); !errors.Is(err, ErrClock) {
			t.Errorf("got %v, want ErrClock", err)
		}
	})
	o.ends("a", 10+365)
}

func TestPassesAndRevocationsOfAnotherDate(t *testing.T) {
	for _, wrong := range []int{0, 4000} {
		o := newOffice(t)
		o.use(300)
		o.use(600)
		on(t, 400, func() {
			pass := o.start("ada").pass(time.Hour, false) // with the renewal of day 600
			_, err := o.start("a").CheckPass(pass)
			expect(t, "pass", err, "")
		})
		on(t, wrong, func() { expect(t, "revoke", o.Revoke("ada"), "") })
		on(t, 400, func() {
			a := o.start("a")
			expect(t, "load", a.LoadRevocations(o.dir), "")
			if _, err := a.CheckPass(o.start("ada").pass(time.Hour, false)); !errors.Is(err, ErrRevoked) {
				t.Errorf("revoked on day %d: %v", wrong, err)
			}
		})
	}
}

func TestAnEarlySiteIsMadeAgain(t *testing.T) {
	dir := t.TempDir()
	on(t, 60, func() { expect(t, "save", must(SelfSignedSite(dir, "a")).Save(dir), "") })
	on(t, 10, func() {
		if c := must(must(SelfSignedSite(dir, "a")).Certificate()).Leaf; early(c) {
			t.Errorf("the page's certificate begins on %v", c.NotBefore)
		}
	})
}

func TestSavedExpiresIgnoresARenewalInMemory(t *testing.T) {
	o := newOffice(t)
	on(t, 100, func() {
		a, ada := o.start("a"), o.start("ada")
		first, renewal := ada.Expires(), must(a.Renewal(ada.chain()))
		ada.own.Store(&tls.Certificate{Certificate: renewal, PrivateKey: ada.own.Load().PrivateKey, Leaf: must(parseChain(renewal))[0]})
		if got := ada.SavedExpires(); !got.Equal(first) {
			t.Errorf("before it is saved: %v, want %v", got, first)
		}
		expect(t, "the folder can be written again", ada.Refresh(), "")
		if got := ada.SavedExpires(); !got.After(first) {
			t.Errorf("once it is saved: %v", got)
		}
	})
}

func TestOnlyItsUserReadsAKey(t *testing.T) {
	o := newOffice(t)
	o.use(200)
	o.use(100)
	expect(t, "walk", filepath.WalkDir(o.dir, func(path string, _ os.DirEntry, err error) error {
		if mode := must(os.Stat(path)).Mode().Perm(); path != o.dir && mode&0o077 != 0 && runtime.GOOS != "windows" {
			t.Errorf("%s has mode %o", path, mode)
		}
		return err
	}), "")
}
