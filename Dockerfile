# A node of a cluster, or any other command of nokv: docker build -t nokv .
FROM node:26-slim AS build
WORKDIR /src
COPY . .
RUN npm ci --ignore-scripts && npm run build && npm pack --ignore-scripts --pack-destination /tmp

FROM node:26-slim
RUN --mount=type=bind,from=build,source=/tmp,target=/packed \
    npm install --global --omit=dev /packed/nokv-*.tgz && npm cache clean --force
RUN mkdir -p /var/lib/nokv && chown node:node /var/lib/nokv
USER node
VOLUME /var/lib/nokv
EXPOSE 20160
ENTRYPOINT ["nokv"]
CMD ["--help"]
