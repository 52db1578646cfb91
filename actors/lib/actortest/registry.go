package actortest

import cmap "github.com/orcaman/concurrent-map"

// The framework allocates 1,024 maps of 32 shards for each actor system, which costs more than most tests do. With one shard the maps
// behave the same. The number must not change after the first system has started.
func init() { cmap.SHARD_COUNT = 1 }
