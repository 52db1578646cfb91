#!/usr/bin/env python3
# /// script
# requires-python = ">=3.15"
# ///
"""wide_cluster.py OURS REFERENCE: like wide.py, for blocking queries, gossip members, gRPC, peering and a second datacenter.

Each of the four clusters also has a server in a second datacenter and a server in a peer cluster. A figure includes all four agents.
Each server has n = 100 or 1,000 nodes, services and proxies, 4n instances and 10n keys, and the peer exports n/5 services and "big".
The LAN pool has n simulated members. They do not respond, so the agents' probes are turned off.
"""
import copy, http.client, os, random, select, socket, struct, subprocess, sys
sys.dont_write_bytecode = True
import wide
from wide import APP, ROOT, SEED, change, change_defaults, change_intention, change_key, cli, fill, instance, key, question, read, row, secret, shown, soon, value

wide.ROWS.clear()

def msgpack(v):
    match v:
        case int(): return struct.pack('>BI', 0xce, v)
        case str(): return msgpack(v.encode())
        case bytes(): return struct.pack('>BH', 0xda, len(v)) + v
        case dict(): return struct.pack('>BH', 0xde, len(v)) + b''.join(msgpack(k) + msgpack(x) for k, x in v.items())
def member(i, rev):
    tags = {'role': 'node', 'dc': 'dc1', 'id': secret(f'member {i}'), 'segment': '', 'vsn': '2', 'vsn_min': '2', 'vsn_max': '3', 'build': '1.16.4:', 'rev': str(rev)}
    return {'Name': f'member-{i}', 'Addr': bytes([127, 3, i >> 8, i & 255]), 'Port': 8301, 'Meta': b'\xff' + msgpack(tags), 'Incarnation': rev, 'Vsn': bytes([1, 5, 2, 2, 5, 4])}

def varint(n): return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)
def protobuf(fields):
    def field(number, v):
        if isinstance(v, int): return varint(number << 3) + varint(v)
        v = protobuf(v) if isinstance(v, dict) else v.encode() if isinstance(v, str) else v
        return varint(number << 3 | 2) + varint(len(v)) + v
    return b''.join(field(*item) for item in fields.items())

class GRPC:
    """A plaintext gRPC connection with one call at a time. It does not decode headers, so a call without a message counts as failed."""
    DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW = 0, 1, 3, 4, 6, 7, 8
    def __init__(g, host):
        g.socket = socket.create_connection((host, 8502), 20); g.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        g.file, g.stream, window = g.socket.makefile('rb'), -1, struct.pack('>I', 1 << 30)
        g.socket.sendall(b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n' + g.frame(g.SETTINGS, 0, 0, b'\0\4' + window) + g.frame(g.WINDOW, 0, 0, window))
    def frame(g, type, flags, stream, body): return len(body).to_bytes(3) + struct.pack('>BBI', type, flags, stream) + body
    def call(g, method, request, streams=False, half_close=True):
        """Returns the first message, and cancels a stream."""
        headers = {':method': 'POST', ':scheme': 'http', ':path': method, ':authority': 'consul', 'content-type': 'application/grpc', 'te': 'trailers', 'x-consul-token': APP}
        block, message, reply = b''.join(bytes([0, len(k)]) + k.encode() + bytes([len(v)]) + v.encode() for k, v in headers.items()), protobuf(request), b''
        g.stream += 2; g.socket.sendall(g.frame(g.HEADERS, 4, g.stream, block) + g.frame(g.DATA, half_close, g.stream, struct.pack('>BI', 0, len(message)) + message))
        while not (streams and len(reply) >= 5 + int.from_bytes(reply[1:5])):
            head = g.file.read(9); assert len(head) == 9, f'{method}: the connection was closed'
            (type, flags, stream), body = struct.unpack('>BBI', head[3:]), g.file.read(int.from_bytes(head[:3]))
            if type in (g.SETTINGS, g.PING) and not flags & 1: g.socket.sendall(g.frame(type, 1, 0, body if type == g.PING else b''))
            elif stream == g.stream and type == g.DATA: reply += body
            elif type == g.GOAWAY or stream == g.stream and (type == g.RESET or type == g.HEADERS and flags & 1):
                assert reply, f'{method}: no message: {body}'
                return reply[5:]
        g.socket.sendall(g.frame(g.RESET, 0, g.stream, struct.pack('>I', 8)))
        return reply[5:]

class Cluster(wide.Cluster):
    def __init__(c, binary, number, scale):
        super().__init__(binary, number, 0)
        c.scale, c.n, c.rev, c.waiters = scale, 100 * scale, 0, []
        c.hosts |= {'remote': f'127.0.{number}.3', 'peer': f'127.0.{number}.4'}

    def config(c, role):
        config = super().config('server' if role == 'peer' else role) | {'node_name': role, 'bind_addr': c.hosts[role], 'client_addr': c.hosts[role],
            'data_dir': f'{c.dir}/{role}', 'gossip_lan': {'probe_interval': '1h', 'retransmit_mult': 1, 'gossip_nodes': 30}, 'ports': {'grpc': 8502}}
        if role == 'remote':
            config['acl'] |= {'enable_token_replication': True}; config['acl']['tokens']['replication'] = ROOT
            return config | {'datacenter': 'dc2', 'primary_datacenter': 'dc1', 'retry_join_wan': [c.hosts['server']]}
        if role == 'server': config['acl']['tokens']['default'] = wide.DNS
        return config | ({'datacenter': 'dc3'} if role == 'peer' else {'primary_datacenter': 'dc1'})
    def connect(c, role='client'): c.channel = None; return super().connect(role)
    def grpc(c, *call, **more): c.channel = c.channel or GRPC(c.hosts['server']); c.channel.call(*call, **more)
    def at(c, role):
        """Returns a copy of the cluster that sends all requests to another server."""
        other = copy.copy(c); other.hosts = dict.fromkeys(c.hosts, c.hosts[role])
        return other.connect()
    def gossip(c, numbers):
        """Adds members, or changes their tags, with a push/pull to both agents."""
        c.rev += 1; state = b'\6' + msgpack({'Nodes': len(numbers)}) + b''.join(msgpack(member(i, c.rev)) for i in numbers)
        for role in ('server', 'client'):
            with socket.create_connection((c.hosts[role], 8301), 20) as s: s.sendall(state); s.makefile('rb').read()

    def load(c):
        c.load_tokens(); c.start('client'); c.start('remote'); c.start('peer')
        remote, c.peer = c.at('remote'), c.at('peer')
        c.peer.load_tokens(); soon('ACL replication', lambda: remote.connect().get('catalog/nodes') and remote.get('acl/replication')['ReplicatedTokenIndex'])
        for server in (c, remote, c.peer): server.load_catalog(random.Random(SEED))
        soon('a peering token', lambda: setattr(c, 'made', c.peer.call('POST', 'peering/token', {'PeerName': 'first'})) or True)
        c.call('POST', 'peering/establish', {'PeerName': 'other', 'PeeringToken': c.made['PeeringToken']})
        exported = ['big'] + [f'svc-{i}' for i in range(c.n // 5)]
        c.peer.put('config', {'Kind': 'exported-services', 'Name': 'default', 'Services': [{'Name': name, 'Consumers': [{'Peer': 'first'}]} for name in exported]})
        soon('the client agent joins', lambda: c.connect().get('kv/' + key(0) + '?dc=dc2')); c.gossip(range(c.n))
        soon('the peer exports its services', lambda: all(c.get(f'health/service/{name}?peer=other') for name in exported))
        soon('the leader registers the members', lambda: len(c.get('catalog/nodes')) == 2 * c.n + 2)
        c.settle(.5)

def wake(path, write, waiters=1, count=10, linear=False):
    """Times one cycle of a watch: the blocking requests, the write that wakes them, and their responses."""
    def index(c, i, r):
        write(c, i, r); c.settle(.01)
        c.made = c.send('GET', '/v1/' + fill(path, c, i), None, {'X-Consul-Token': APP})[0].getheader('X-Consul-Index')
    def op(c, i, r):
        c.waiters += [http.client.HTTPConnection(c.hosts['client'], 8500, timeout=20) for _ in range(waiters - len(c.waiters))]
        target = f'/v1/{fill(path, c, i)}{"&" if "?" in path else "?"}index={c.made}'
        for h in c.waiters[:waiters]: h.request('GET', target, None, {'X-Consul-Token': APP})
        c.settle(.003); write(c, i, r)
        for h in c.waiters[:waiters]:
            response = h.getresponse(); response.read()
            assert response.status == 200 and response.getheader('X-Consul-Index') != c.made, f'{c.binary}: {target}: {response.status}, or the same index'
    row(f'wake {waiters}: {shown(path)}', op, index, count, linear)
def change_instance(c, i, r): c.put('catalog/register', {'Node': f'node-{i}', 'SkipNodeUpdate': True, 'Service': instance(f'svc-{i}', 0, r.random())})
def change_tags(c, i, r): c.put('catalog/register', {'Node': f'node-{i}', 'SkipNodeUpdate': True, 'Service': instance(f'svc-{i}', 1) | {'Tags': [str(r.random())]}})
def change_remote_key(c, i, r): c.put(f'kv/{key(i)}?dc=dc2', value(r))
def change_remote(c, i, r): change(c.at('remote'), i, r)

for waiters, count in ((1, 10), (50, 2)):
    wake('kv/tree/{folder}/{i}-0', change_key, waiters, count=count); wake('kv/tree/{folder}/?recurse', change_key, waiters, count=count)
    wake('health/service/svc-{i}', change_instance, waiters, count=count); wake('health/service/big', change, waiters, count=1, linear=True)
wake('catalog/service/svc-{i}', change_instance); wake('catalog/node/node-{i}', change_instance)
wake('catalog/services', change_tags, count=2, linear=True); wake('catalog/nodes', change, count=2, linear=True)
wake('config/service-defaults/svc-{i}', change_defaults, count=5); wake('connect/intentions/match?by=destination&name=svc-{i}', change_intention, count=5)

def monitor(work):
    """Runs `consul monitor` until it has printed the log lines of work."""
    def op(c, i, r):
        env = {'CONSUL_HTTP_ADDR': c.hosts['client'] + ':8500', 'CONSUL_HTTP_TOKEN': ROOT}
        with subprocess.Popen([c.binary, 'monitor', '-log-level=debug'], env=env, stdout=subprocess.PIPE) as p:
            def catch_up():
                marker, output = f'marker-{r.random()}', b''
                for _ in range(100):
                    c.get('status/leader?' + marker)
                    while marker.encode() not in output and p.poll() is None and select.select([p.stdout], [], [], .1)[0]: output += os.read(p.stdout.fileno(), 1 << 16)
                    if marker.encode() in output: return
                raise AssertionError(f'{c.binary} monitor does not print the request: {output[-200:]}')
            try: catch_up(); work(c, i, r); c.settle(.01); catch_up()
            finally: p.kill()
    return op
def change_members(c, i, r): c.gossip(r.sample(range(c.n), c.n // 10)); c.settle(.25)
def change_member(c, i, r): c.gossip([i]); c.settle(.25)

read('agent/members', change_member, count=1, linear=True)
for command, rpc in (('members', False), ('members', True), ('members -detailed', False)): cli(command, match=b'alive', rpc=rpc, linear=True)
row('CLI monitor, 200 requests', monitor(lambda c, i, r: [c.get('status/leader') for _ in range(200)]), count=1)
row('CLI monitor, 10/100 members change their tags', monitor(change_members), count=1, linear=True)

def grpc(method, request=lambda i: {}, count=20, **more):
    row('gRPC ' + method.rpartition('/')[2], lambda c, i, r: c.grpc(method, request(i), **more), count=count)
grpc('/hashicorp.consul.dns.DNSService/Query', lambda i: {1: question(f'svc-{i}.service.consul', 33), 2: 1})
grpc('/hashicorp.consul.dataplane.DataplaneService/GetSupportedDataplaneFeatures')
grpc('/hashicorp.consul.dataplane.DataplaneService/GetEnvoyBootstrapParams', lambda i: {2: f'node-{i}', 3: f'svc-{i}-proxy'})
grpc('/hashicorp.consul.serverdiscovery.ServerDiscoveryService/WatchServers', streams=True)
grpc('/hashicorp.consul.connectca.ConnectCAService/WatchRoots', streams=True)
grpc('/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources', count=3, streams=True, half_close=False,
    request=lambda i: {1: {1: f'svc-{i}-proxy', 3: {1: {1: 'node_name', 2: {3: f'node-{i}'}}}}, 2: 'type.googleapis.com/envoy.config.cluster.v3.Cluster'})

def change_exported(c, i, r): change_instance(c.peer.connect(), i % (c.n // 5), r)
def change_exported_big(c, i, r): change(c.peer.connect(), i, r)
wake('health/service/svc-{big}?peer=other', change_exported, count=3); wake('health/service/big?peer=other', change_exported_big, count=1, linear=True)
read('health/service/svc-{big}?peer=other', change_exported, count=5); read('catalog/services?peer=other', change_exported, count=3, linear=True)
row('DNS A svc-N.service.other.peer', lambda c, i, r: c.dns(fill('svc-{big}.service.other.peer.consul', c, i), 1), change_exported, 5)
read('peerings', count=20); read('peering/other', field='', count=20)
row('peering: generate a token', lambda c, i, r: (c.call('POST', 'peering/token', {'PeerName': f'peer-{i}'}), c.undo.append(('DELETE', f'peering/peer-{i}'))), count=3)

for path in ('kv/tree/{folder}/{i}-0?dc=dc2', 'health/service/svc-{i}?dc=dc2', 'catalog/service/svc-{i}?dc=dc2&stale'): read(path, count=20)
for path in ('catalog/nodes?dc=dc2', 'catalog/services?dc=dc2', 'health/service/big?dc=dc2', 'health/state/any?dc=dc2'): read(path, change_remote, count=2, linear=True)
read('kv/tree/?recurse&dc=dc2', change_remote_key, count=1, linear=True); read('catalog/datacenters', count=20)
row('kv: PUT in dc2', change_remote_key, count=20); wake('kv/tree/{folder}/{i}-0?dc=dc2', change_remote_key)
row('DNS SRV svc-N.service.dc2', lambda c, i, r: c.dns(f'svc-{i}.service.dc2.consul', 33), count=20)

if __name__ == '__main__': wide.main(Cluster, __doc__)
