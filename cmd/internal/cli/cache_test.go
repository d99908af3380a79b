package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestUserCache(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for setting, want := range map[string]string{
		"":           "", // in a test
		UserCacheOff: "",
		dir:          filepath.Join(dir, "photos"),
		"here":       filepath.Join(dir, "here", "photos"),
	} {
		t.Setenv(UserCacheVariable, setting)
		if got := UserCache("photos"); got != want {
			t.Errorf("with %q the cache is %q, want %q", setting, got, want)
		}
	}
}

func TestTheDefaultCacheAvoidsANameThatIsTaken(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("TMP", os.Getenv("TMPDIR"))
	usual := DefaultCache()
	if err := os.WriteFile(usual, nil, 0o600); err != nil { // like another account's folder, it is not a folder of this one
		t.Fatal(err)
	}
	if DefaultCache() == usual {
		t.Errorf("the cache is still %s", usual)
	}
}
