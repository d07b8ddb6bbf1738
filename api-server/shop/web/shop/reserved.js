// Counts down the reservation in the header, on pages other than its checkout.

const clock = document.querySelector("[data-left]");
const until = Date.now() + Number(clock.dataset.left) * 1000;
const tick = () => {
  const left = Math.max(0, Math.ceil((until - Date.now()) / 1000));
  clock.textContent = `${Math.floor(left / 60)}:${String(left % 60).padStart(2, "0")}`;
  // The link stays: its page says that the reservation has expired, and offers the seats again.
  if (left > 0) setTimeout(tick, 250);
};
tick();
