// Package restored tests backups of running clusters, and the clusters that open them.
package restored
