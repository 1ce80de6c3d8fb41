#!/usr/bin/perl
# announce.pl ADDRESS: sends each line of its input to the edges, which stay connected (edge/follow.lua).
#
#   SECONDS         hold new requests to identity for so long
#   drained LABEL   repeat this line when identity has no open request; it is printed once every edge has done so
#
# ZITADEL's pool tests a connection only if that was idle for a second, and never retries a statement. So a restart of
# PgPool fails no request if identity is idle for a second from just before it.
use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;

use constant { PORT => 9181, HEARTBEAT_S => 2 };

my ($listener, %edges, %awaited, $question);
until ($listener = IO::Socket::INET->new(LocalAddr => $ARGV[0], LocalPort => PORT, Listen => 16, ReuseAddr => 1)) {
    warn "announce.pl: $@\n";
    sleep HEARTBEAT_S;
}
$listener->blocking(0);
$SIG{PIPE} = 'IGNORE';
STDOUT->autoflush(1);
my $sources = IO::Select->new($listener, \*STDIN);

sub forget {
    my ($edge) = @_;
    $sources->remove($edge);
    delete $edges{$edge};
    delete $awaited{$edge};
}

sub announce {
    my ($lines) = @_;
    ($question, %awaited) = ($1, %edges) if $lines =~ /^(drained .*\n)/m;
    my @gone = grep { !syswrite $_, $lines } values %edges;
    forget($_) for @gone;
}

while (1) {
    my @ready = $sources->can_read(HEARTBEAT_S) or announce("\n");
    for my $source (@ready) {
        my $lines;
        if ($source == \*STDIN) {
            sysread STDIN, $lines, 4096 or exit;
            announce($lines);
        } elsif ($source == $listener) {
            my $edge = $listener->accept or next;
            $edge->blocking(0);
            $sources->add($edges{$edge} = $edge);
            announce("\n");
        } elsif (!sysread $source, $lines, 4096) {
            forget($source);
        } elsif ($question && index($lines, $question) >= 0) {
            delete $awaited{$source};
        }
    }
    next if !$question || %awaited;
    print $question;
    undef $question;
}
