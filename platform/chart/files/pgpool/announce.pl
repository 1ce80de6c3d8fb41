#!/usr/bin/perl
# announce.pl ADDRESS: sends each line of its input to the edges, which stay connected (edge/follow.lua). A line is the
# number of seconds for which they hold new requests to identity. It reads nothing from the network.
#
# ZITADEL's pool tests a connection only if that was idle for a second, and never retries a statement. So a restart of
# PgPool fails no request if identity is idle from just before it until a second after it.
use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;

use constant { PORT => 9181, HEARTBEAT_S => 2 };

my ($listener, @edges);
until ($listener = IO::Socket::INET->new(LocalAddr => $ARGV[0], LocalPort => PORT, Listen => 16, ReuseAddr => 1)) {
    warn "announce.pl: $@\n";
    sleep HEARTBEAT_S;
}
$listener->blocking(0);
$SIG{PIPE} = 'IGNORE';
my $sources = IO::Select->new($listener, \*STDIN);
while (1) {
    my $lines = "\n";
    for my $ready ($sources->can_read(HEARTBEAT_S)) {
        if ($ready != $listener) {
            sysread STDIN, $lines, 4096 or exit;
        } elsif (my $edge = $listener->accept) {
            $edge->blocking(0);
            push @edges, $edge;
        }
    }
    @edges = grep { syswrite $_, $lines } @edges;
}
