package cli

import (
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
