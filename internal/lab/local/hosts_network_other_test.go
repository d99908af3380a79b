//go:build long && !linux

package local

import (
	"strings"
	"testing"
)

func TestRefusal(t *testing.T) {
	if _, err := NewNetwork(0); err == nil || !strings.Contains(err.Error(), "only Linux") {
		t.Errorf("%v, want an error that names Linux", err)
	}
}
