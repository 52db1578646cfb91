package agent

// proxyMemory is what a process with built-in proxies plans with. An eighth of it is the headroom of its heap.
const proxyMemory = 128 << 20

// TuneProxyHeap adapts the garbage collector to the load in a process that has proxies, and no agent.
func TuneProxyHeap() { tuneHeap(proxyMemory) }
