package formats_test

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"convoy/internal/formats/corrections"
)

func TestUpdateRespectsTheUsersFile(t *testing.T) {
	const typed = "file,label,exclude\ntyped.png,cat,\n"
	p, err := corrections.Of(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	calls := 0
	err = p.Update(func(table *corrections.Table) error {
		table.Put("clicked.png", corrections.Correction{Exclude: true}, corrections.Basis{})
		if calls++; calls > 1 {
			return nil
		}
		return os.WriteFile(p.Path, []byte(typed), 0o600) // as an editor that saves at this moment
	})
	content, unread := os.ReadFile(p.Path)
	if want := typed + "clicked.png,,yes\n"; err != nil || unread != nil || string(content) != want {
		t.Errorf("the table is %q, want %q: %v", content, want, errors.Join(err, unread))
	}
	if err := os.Chmod(p.Path, 0o400); err != nil {
		t.Fatal(err)
	}
	if err := p.Update(func(*corrections.Table) error { return nil }); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a read-only table: %v", err)
	}
}
