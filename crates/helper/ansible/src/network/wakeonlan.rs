//! `wakeonlan`: sends the packet that wakes up a machine.

use quorate_module::args::Args;
use quorate_module::spec::{Param, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use std::net::UdpSocket;

/// The `wakeonlan` module.
pub struct Wakeonlan;

static SPEC: Spec = Spec::new("wakeonlan", "Wakes up a machine with a Wake-on-LAN packet.")
    .collection("community.general")
    .params(&[
        Param::str("mac").required().doc("MAC address of the machine."),
        Param::str("broadcast")
            .default_str("255.255.255.255")
            .doc("Address to send the packet to, usually a broadcast address."),
        Param::int("port").default_int(7).doc("UDP port to send the packet to."),
    ])
    .visible_to_others();

impl Module for Wakeonlan {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        let mac = args.text("mac");
        let mut digits = mac.to_owned();
        if mac.len() == 17 {
            let between = &mac[2..3];
            digits = mac.replace(between, "");
        }
        if digits.len() != 12 {
            return Err(Failure::new(format!("Incorrect MAC address length: {mac}")));
        }
        let number = u64::from_str_radix(&digits, 16)
            .map_err(|_| Failure::new(format!("Incorrect MAC address format: {mac}")))?;
        let mut packet = vec![0xff; 6];
        for _ in 0..16 {
            packet.extend(&number.to_be_bytes()[2..]);
        }
        if !ctx.check {
            let (host, port) = (args.text("broadcast"), args.int("port").unwrap_or(7) as u16);
            UdpSocket::bind("0.0.0.0:0")
                .and_then(|socket| {
                    socket.set_broadcast(true)?;
                    socket.send_to(&packet, (host, port))
                })
                .map_err(|error| Failure::new(quorate_system::process::errno(&error)))?;
        }
        Ok(Outcome::changed())
    }
}
