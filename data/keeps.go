package data

// Keeps reports whether dir holds an imported set or a Store, and has its data in this entry.
func Keeps(dir, entry string) bool {
	return (entry == shardFiles || entry == manifestFiles) && IsImported(dir)
}
