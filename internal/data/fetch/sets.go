// Package fetch downloads published data sets. It accepts a file only if the
// file has the published digest, whichever server sent it. So mirrors need not
// be trusted, and an interrupted download can continue from another host.
package fetch

import (
	"slices"
	"strings"
)

// Set is a published data set: its hosts and its files.
type Set struct {
	Name  string
	Hosts []string // addresses of folders that hold the files, tried in order
	Files []File
}

// File is a file to download.
type File struct {
	Name  string
	Bytes int64 // as published; a mirror may have compressed it differently
	// SHA256 is the digest of the content. For a file packed with gzip, that is
	// the unpacked content. For an archive, it is the archive itself.
	SHA256 string
	// Holds names the files to unpack from an archive. It is nil for a plain
	// file.
	Holds []string
}

// Sets lists the sets that can be fetched. For IDX files, the digests are those
// of the unpacked content, which is the same in all common copies. For
// CIFAR's archives, they are those of the files with the MD5 sums on the
// publisher's page.
func Sets() []Set {
	return []Set{
		{
			Name:  "mnist",
			Hosts: []string{"https://ossci-datasets.s3.amazonaws.com/mnist/", "http://yann.lecun.com/exdb/mnist/"},
			Files: []File{
				{Name: "train-images-idx3-ubyte.gz", Bytes: 9912422, SHA256: "ba891046e6505d7aadcbbe25680a0738ad16aec93bde7f9b65e87a2fc25776db"},
				{Name: "train-labels-idx1-ubyte.gz", Bytes: 28881, SHA256: "65a50cbbf4e906d70832878ad85ccda5333a97f0f4c3dd2ef09a8a9eef7101c5"},
				{Name: "t10k-images-idx3-ubyte.gz", Bytes: 1648877, SHA256: "0fa7898d509279e482958e8ce81c8e77db3f2f8254e26661ceb7762c4d494ce7"},
				{Name: "t10k-labels-idx1-ubyte.gz", Bytes: 4542, SHA256: "ff7bcfd416de33731a308c3f266cc351222c34898ecbeaf847f06e48f7ec33f2"},
			},
		},
		{
			Name: "fashion-mnist",
			Hosts: []string{
				"http://fashion-mnist.s3-website.eu-central-1.amazonaws.com/",
				"https://raw.githubusercontent.com/zalandoresearch/fashion-mnist/master/data/fashion/",
			},
			Files: []File{
				{Name: "train-images-idx3-ubyte.gz", Bytes: 26421880, SHA256: "c59f468a2f672dc815687fe0f83887768d799fd8a3f3276145d20f83aa44d888"},
				{Name: "train-labels-idx1-ubyte.gz", Bytes: 29515, SHA256: "bad3541b69d912435c50bb6ba87bec294ff4f6a2e1246121d8633921760443d9"},
				{Name: "t10k-images-idx3-ubyte.gz", Bytes: 4422102, SHA256: "5b4141f0afbad91edebe8549f8fcffe087ea10ca49f1dbef5c9a5cd8815ce37b"},
				{Name: "t10k-labels-idx1-ubyte.gz", Bytes: 5148, SHA256: "0402a96d92fd2663957122ceb108a494c5af83dab82d92729df917d7dec38c34"},
			},
		},
		{
			Name:  "cifar10",
			Hosts: []string{"https://www.cs.toronto.edu/~kriz/"},
			Files: []File{{
				Name: "cifar-10-binary.tar.gz", Bytes: 170052171,
				SHA256: "c4a38c50a1bc5f3a1c5537f2155ab9d68f9f25eb1ed8d9ddda3db29a59bca1dd",
				Holds: []string{
					"data_batch_1.bin", "data_batch_2.bin", "data_batch_3.bin", "data_batch_4.bin", "data_batch_5.bin", "test_batch.bin",
				},
			}},
		},
		{
			Name:  "cifar100",
			Hosts: []string{"https://www.cs.toronto.edu/~kriz/"},
			Files: []File{{
				Name: "cifar-100-binary.tar.gz", Bytes: 168513733,
				SHA256: "58a81ae192c23a4be8b1804d68e518ed807d710a4eb253b1f2a199162a40d8ec",
				Holds:  []string{"train.bin", "test.bin"},
			}},
		},
	}
}

// Find returns the set that people call name: FashionMNIST and fashion_mnist
// both mean fashion-mnist.
func Find(sets []Set, name string) (Set, bool) {
	at := slices.IndexFunc(sets, func(s Set) bool { return plain(s.Name) == plain(name) })
	if at < 0 {
		return Set{}, false
	}
	return sets[at], true
}

// plain returns a name in lower case without dashes, underscores and spaces.
func plain(name string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "", " ", "").Replace(name))
}

// Bytes returns the size of the download.
func (s Set) Bytes() (n int64) {
	for _, f := range s.Files {
		n += f.Bytes
	}
	return n
}

// names returns the files that f creates in the set's folder.
func (f File) names() []string {
	if f.Holds != nil {
		return f.Holds
	}
	return []string{f.Name}
}
