package formats_test

import (
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
)

func TestCIFARPython(t *testing.T) {
	binary := map[string][]byte{"test_batch.bin": datafiles.CIFAR(1, "\x03", "\x09")}
	for _, n := range "12345" {
		binary["data_batch_"+string(n)+".bin"] = binary["test_batch.bin"]
	}
	want10, err := data.Open("cifar10", datafiles.Write(t, binary))
	if err != nil {
		t.Fatal(err)
	}
	fine := datafiles.CIFAR(1, "\x00\x63", "\x13\x04")
	want100, err := data.Open("cifar100", datafiles.Write(t, map[string][]byte{"train.bin": fine, "test.bin": fine}))
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range datafiles.Pickles(t) {
		t.Run(name, func(t *testing.T) {
			files := map[string][]byte{"batches.meta": nil}
			for file := range binary {
				files[strings.TrimSuffix(file, ".bin")] = b
			}
			if set, err := data.Open("cifar10", datafiles.Write(t, files)); err != nil || set.Manifest.Digest() != want10.Manifest.Digest() {
				t.Errorf("CIFAR-10: %v, or another digest than the binary version's", err)
			}
			if set, err := data.Open("cifar100", datafiles.Write(t, map[string][]byte{"train": b, "test": b, "meta": nil})); err != nil || set.Manifest.Digest() != want100.Manifest.Digest() {
				t.Errorf("CIFAR-100: %v, or another digest than the binary version's", err)
			}
		})
	}
}
